package valueview

import (
	"strings"
	"testing"
)

func TestBreaks(t *testing.T) {
	const (
		object      = "k8s\x00\x0a\x0f\x0a\x02v1\x12\x09Namespace\x12\x12\x0a\x06\x0a\x04shop\x1a\x08\x0a\x06Active"
		certificate = "-----BEGIN X-----\nAAAA\n-----END X-----\n"
	)
	for _, c := range []struct{ before, after, want string }{
		{"", "\xff", ""},
		{"text", `{"a":`, ""},
		{`{"a":1}`, `{"b":[2]}`, ""},
		{`{"a":1}`, "{\n\"a\":1,\n}", "string in line 3"},
		{`{"a":1}`, "", "valid JSON"},
		{`{"a":1}`, "\"\xff\"", "not UTF-8"},
		{"12", "-1.5\n", ""},
		{"12", "12s", "a number"},
		{"a: 1\n", "a: [2]\n", ""},
		{"a: 1\n", "a: [2\n", "YAML"},
		{"a: 1\n", "a:1\n", "YAML"},
		{certificate, certificate + certificate, ""},
		{certificate, certificate + strings.Replace(certificate, "AAAA", "AA!A", 1), "PEM"},
		{object, strings.Replace(object, "shop", "shoe", 1), ""},
		{object, strings.Replace(object, "shop", "shops", 1), "Kubernetes"},
		{"k8s:enc:aescbc:v1:key:\xff", "plain", "Kubernetes"},
		{"\x00\x01", "text", "is binary, but"},
		{"text", "\x00\x01", "is text, but"},
	} {
		if got := Breaks([]byte(c.before), []byte(c.after)); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q to %q: got %q, want %q", c.before, c.after, got, c.want)
		}
	}
}
