package command

import (
	"strings"

	"quoin.dev/pkg/input"
)

// listValue is a list flag. It accepts spaces after commas, a trailing comma, multiple lines, and quotes left by an environment
// file. Repeating the flag appends to the list.
type listValue struct {
	list    *[]string
	changed bool
}

func newListValue(list *[]string, byDefault ...string) *listValue {
	*list = byDefault
	return &listValue{list: list}
}

// Set implements pflag.Value.
func (v *listValue) Set(text string) error {
	if !v.changed {
		*v.list = nil
	}
	v.changed = true
	*v.list = append(*v.list, splitList(text)...)
	return nil
}

// Type implements pflag.Value with the name that etcdctl shows.
func (v *listValue) Type() string { return "stringSlice" }

func (v *listValue) String() string {
	if v.list == nil {
		return "[]"
	}
	return "[" + strings.Join(*v.list, ",") + "]"
}

// splitList splits a list at commas and spaces. It keeps the spaces in a Unix socket path, the only element that can have any. If
// a quote is unbalanced, it still splits the list, and the client rejects the element with the quote.
func splitList(text string) (elements []string) {
	items, err := input.List(text)
	if err != nil {
		items = strings.Split(text, ",")
	}
	for _, item := range items {
		if strings.HasPrefix(item, "unix") {
			elements = append(elements, item)
		} else {
			elements = append(elements, strings.Fields(item)...)
		}
	}
	return elements
}

// hexDigits normalizes a hexadecimal ID to the form that the commands print: lower case, without spaces or a 0x prefix.
func hexDigits(id string) string {
	return strings.TrimPrefix(strings.ToLower(strings.TrimSpace(id)), "0x")
}
