package valueview

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestVisible(t *testing.T) {
	for in, want := range map[string]string{
		"<a> \\\"\n\tשלום سلام é\ufffd":            "<a> \\\"\n\tשלום سلام é\ufffd",
		"\x00\r\x1b\x7f\u0085\xff\xe2\x80":         `\x00\r\x1b\x7f\u0085\xff\xe2\x80`,
		"\u202e\u2066\u061c\u200b\ufeff\u2028":     `\u202e\u2066\u061c\u200b\ufeff\u2028`,
		"\u00a0\u00ad\u3164\ufe0f\u2800\U000e0041": `\u00a0\u00ad\u3164\ufe0f\u2800\U000e0041`,
	} {
		if got := Visible(in); got != want {
			t.Errorf("Visible(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestFormats(t *testing.T) {
	for value, want := range map[string]string{
		"":                                     "[text hex]",
		"some words":                           "[text hex]",
		"a: [":                                 "[text hex]",
		"a: 1\n---\n":                          "[yaml text hex]",
		`{"a":1}`:                              "[json yaml text hex]",
		`"\"` + strings.Repeat("[", 200) + `"`: "[json yaml text hex]",
		"\"\xff\"":                             "[hex text]",
		"k8s\x00":                              "[hex text]",
		pod:                                    "[kubernetes hex text]",
		pod[:len(pod)-1]:                       "[hex text]",
		envelope("v1", "Pod", bytesField(1, "\xff")): "[hex text]",
	} {
		if got := fmt.Sprint(Formats([]byte(value))); got != want {
			t.Errorf("Formats(%q) = %s, want %s", value, got, want)
		}
	}
}

func checkRender(t *testing.T, value string, f Format, want string) {
	t.Helper()
	if got, err := Render([]byte(value), f); err != nil || got != want {
		t.Errorf("%q as %s: error %v, got\n%s\nwant\n%s", value, f, err, got, want)
	}
}

func TestRender(t *testing.T) {
	const big = "123456789012345678901234567890"
	checkRender(t, "<b>\u202e", Text, `<b>\u202e`)
	checkRender(t, "0123456789abcde\x00", Hex, "00000000  30 31 32 33 34 35 36 37  38 39 61 62 63 64 65 00  |0123456789abcde.|\n")
	checkRender(t, `{"z":`+big+`,"a":"<"} `, JSON, "{\n  \"z\": "+big+",\n  \"a\": \"<\"\n}")
	checkRender(t, `{"z":`+big+`,"a":["no","1","\/",null,{}]}`, YAML, "z: "+big+"\na:\n- \"no\"\n- \"1\"\n- /\n- null\n- {}\n")
	checkRender(t, "a: &a [*a] # loop", YAML, "a: &a [*a] # loop")
}

func TestHostileValues(t *testing.T) {
	fill := func(s string) string { return strings.Repeat(s, 1_500_000/len(s)) }
	nest := func(n int, s string) string { return strings.Repeat("[", n) + s + strings.Repeat("]", n) }
	aliases, deep := "a0: &a0 [x]\n", ""
	for i := range 5000 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
		deep = bytesField(1, deep)
	}
	for name, c := range map[string]struct {
		value string
		best  Format
	}{
		"brackets":           {fill("["), Text},
		"deep JSON":          {nest(9000, "1"), Text},
		"deep and wide JSON": {nest(90, fill("1,")+"1"), Text},
		"wide JSON":          {nest(1, fill("1234567,")+"1"), JSON},
		"indented string":    {nest(90, `"`+fill(`a\n`)+`"`), JSON},
		"alias bomb":         {aliases, YAML},
		"deep YAML":          {strings.Repeat("- "+nest(9000, "a")+"\n", 20), YAML},
		"comments":           {fill("- a\n# a comment\n\n"), YAML},
		"newlines":           {"#" + fill("\n"), Text},
		"binary":             {fill("\xff"), Hex},
		"deep protobuf":      {envelope("x", "X", deep), Hex},
		"wide protobuf":      {envelope("x", "X", fill("\x08\x01")), Hex},
		"many containers":    {envelope("v1", "Pod", bytesField(2, fill(bytesField(2, bytesField(1, "twelve bytes"))))), Kubernetes},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && (name == "wide JSON" || name == "many containers") {
				t.Skip("slow; with -short, the other wide values test the limits")
			}
			start := time.Now()
			if got := checkValue(t, []byte(c.value))[0]; got != c.best {
				t.Errorf("best format is %s, want %s", got, c.best)
			}
			if took := time.Since(start); took > time.Minute {
				t.Errorf("took %v", took)
			}
		})
	}
}

// checkValue checks what holds for every value, and returns its formats.
func checkValue(t *testing.T, value []byte) []Format {
	t.Helper()
	formats := Formats(value)
	for _, f := range []Format{Text, JSON, YAML, Hex, Kubernetes, "unknown"} {
		text, err := Render(value, f)
		if (err == nil) != slices.Contains(formats, f) || len(text) > maxOutputBytes || Visible(text) != text {
			t.Errorf("%s of %v: error %v, %d bytes: %.100q", f, formats, err, len(text), text)
		}
	}
	return formats
}

func FuzzValue(f *testing.F) {
	f.Add(pod, "k8s:enc:kms:v2:a:\x00")
	f.Add(`{"a":[1,"b\n"]}`, "a: &a\n- *a # c\n")
	f.Add("a: &a\n- *a # c\n", "")
	f.Fuzz(func(t *testing.T, a, b string) {
		checkValue(t, []byte(a))
		checkDiff(t, a, b)
	})
}
