package jsonapi

import (
	"encoding/base64"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// appendMessage appends what protojson would, without the spaces that some of its builds add. It is several times faster, because it
// neither copies nor escapes base64. It reports false for what keys and values never need, such as a string that must be escaped.
func appendMessage(b []byte, m protoreflect.Message) (_ []byte, ok bool) {
	if m.Descriptor().ParentFile().Package() == "google.protobuf" { // these types have special forms
		return b, false
	}
	b = append(b, '{')
	start, fields := len(b), m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if !m.Has(field) {
			continue
		}
		if len(b) > start {
			b = append(b, ',')
		}
		b = append(append(append(b, '"'), field.TextName()...), `":`...)
		if field.IsList() {
			b, ok = appendList(b, field, m.Get(field).List())
		} else {
			b, ok = appendValue(b, field, m.Get(field))
		}
		if !ok {
			return b, false
		}
	}
	return append(b, '}'), true
}

func appendList(b []byte, field protoreflect.FieldDescriptor, list protoreflect.List) (_ []byte, ok bool) {
	b = append(b, '[')
	for i := range list.Len() {
		if i > 0 {
			b = append(b, ',')
		}
		if b, ok = appendValue(b, field, list.Get(i)); !ok {
			return b, false
		}
	}
	return append(b, ']'), true
}

func appendValue(b []byte, field protoreflect.FieldDescriptor, v protoreflect.Value) (_ []byte, ok bool) {
	switch kind := field.Kind(); {
	case kind == protoreflect.MessageKind && !field.IsMap():
		return appendMessage(b, v.Message())
	case kind == protoreflect.BoolKind:
		return strconv.AppendBool(b, v.Bool()), true
	case kind == protoreflect.BytesKind:
		b = base64.StdEncoding.AppendEncode(append(b, '"'), v.Bytes())
	case kind == protoreflect.Int64Kind:
		b = strconv.AppendInt(append(b, '"'), v.Int(), 10)
	case kind == protoreflect.Uint64Kind:
		b = strconv.AppendUint(append(b, '"'), v.Uint(), 10)
	case kind == protoreflect.EnumKind && field.Enum().Values().ByNumber(v.Enum()) != nil:
		b = append(append(b, '"'), field.Enum().Values().ByNumber(v.Enum()).Name()...)
	case kind == protoreflect.StringKind && !strings.ContainsFunc(v.String(), mayBeEscaped):
		b = append(append(b, '"'), v.String()...)
	default:
		return b, false
	}
	return append(b, '"'), true
}

// mayBeEscaped includes the characters of HTML, which only streams escape.
func mayBeEscaped(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune(`"\<>&`, r) }
