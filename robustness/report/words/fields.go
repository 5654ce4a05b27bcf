package words

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "quoin.dev/api/etcdserverpb"
)

// fields formats the populated fields of a message that has no dedicated formatter. It omits the header, passwords and tokens.
func fields(m protoreflect.Message) string {
	if !m.IsValid() {
		return ""
	}
	var texts []string
	list := m.Descriptor().Fields()
	for i := range list.Len() {
		f := list.Get(i)
		name := strings.ToLower(string(f.Name()))
		if !m.Has(f) || name == "header" || strings.Contains(name, "password") || name == "token" {
			continue
		}
		texts = append(texts, name+"="+value(f, m.Get(f)))
	}
	return strings.Join(texts, " ")
}

func value(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch {
	case f.IsMap():
		return fmt.Sprintf("(%d entries)", v.Map().Len())
	case f.IsList():
		return listValue(f, v.List())
	}
	return singleValue(f, v)
}

func listValue(f protoreflect.FieldDescriptor, l protoreflect.List) string {
	var texts []string
	for i := range min(l.Len(), maxListed) {
		texts = append(texts, singleValue(f, l.Get(i)))
	}
	if l.Len() > maxListed {
		texts = append(texts, fmt.Sprintf("%d more", l.Len()-maxListed))
	}
	return "[" + strings.Join(texts, " ") + "]"
}

func singleValue(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.BytesKind:
		return Bytes(v.Bytes())
	case protoreflect.StringKind:
		return Bytes([]byte(v.String()))
	case protoreflect.MessageKind:
		return "{" + fields(v.Message()) + "}"
	case protoreflect.EnumKind:
		if name := f.Enum().Values().ByNumber(v.Enum()); name != nil {
			return strings.ToLower(string(name.Name()))
		}
	}
	return v.String()
}

// header returns the header of a response, or nil.
func header(m protoreflect.Message) *pb.ResponseHeader {
	f := m.Descriptor().Fields().ByName("header")
	if f == nil || f.Kind() != protoreflect.MessageKind || !m.Has(f) {
		return nil
	}
	h, _ := m.Get(f).Message().Interface().(*pb.ResponseHeader)
	return h
}

// revision formats the revision in a response header.
func revision(h *pb.ResponseHeader) string { return number("rev %d", h.GetRevision()) }

// number formats n, or returns "" if n is 0.
func number(format string, n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(format, n)
}

// optional returns text with a leading space if set is true, and "" otherwise.
func optional(set bool, text string) string {
	if !set {
		return ""
	}
	return " " + text
}

// join joins the nonempty parts with commas. It returns "done" if there are none.
func join(parts ...string) string {
	nonEmpty := parts[:0]
	for _, p := range parts {
		if p != "" {
			nonEmpty = append(nonEmpty, p)
		}
	}
	if len(nonEmpty) == 0 {
		return "done"
	}
	return strings.Join(nonEmpty, ", ")
}
