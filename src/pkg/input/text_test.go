package input_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"unicode/utf16"
	"unicode/utf8"

	"quoin.dev/pkg/input"
)

func inUTF16(text string, order binary.AppendByteOrder) string {
	var raw []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return string(raw)
}

// saved returns a text in the encodings that are accepted.
func saved(text string) map[string]string {
	return map[string]string{
		"UTF-8":             text,
		"UTF-8 with a mark": "\ufeff" + text,
		"UTF-16LE":          inUTF16("\ufeff"+text, binary.LittleEndian),
		"UTF-16BE":          inUTF16("\ufeff"+text, binary.BigEndian),
	}
}

func TestEncodings(t *testing.T) {
	for _, want := range []string{"", "a", "\n", "\u00e9t\u00e9\r\n\U0001f600\n", strings.Repeat("long \u20ac\n", 2000)} {
		for name, raw := range saved(want) {
			if got, err := input.Text([]byte(raw)); err != nil || string(got) != want {
				t.Errorf("Text of %.10q in %s: got %.10q, %v", want, name, got, err)
			}
			stream := input.NewTextReader(bufio.NewReader(iotest.OneByteReader(strings.NewReader(raw))))
			if got, err := io.ReadAll(stream); err != nil || string(got) != want {
				t.Errorf("a stream of %.10q in %s: got %.10q, %v", want, name, got, err)
			}
			if got := input.HasByteOrderMark([]byte(raw)); got != (name != "UTF-8") {
				t.Errorf("HasByteOrderMark of %.10q in %s: got %v", want, name, got)
			}
		}
	}
}

func TestTextNamesTheLineThatIsNotText(t *testing.T) {
	for raw, want := range map[string]string{
		"a\n\xe9t\xe9":                      "line 2 is not UTF-8; save the text as UTF-8",
		"\ufeffa\n\xe9":                     "line 2 is not UTF-8",
		"\xff\xfea\x00b":                    "line 1 is not UTF-8", // truncated
		"\xff\xfe\x00\xd8a\x00":             "line 1 is not UTF-8", // half a surrogate pair
		inUTF16("a\n", binary.LittleEndian): "line 1 has a NUL byte, as in UTF-16",
		"\xff\xfe\x00\x00a\x00\x00\x00":     "line 1 has a NUL byte", // UTF-32
	} {
		if got, err := input.Text([]byte(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want %q", raw, got, err, want)
		}
	}
	if _, err := input.Text([]byte("\ufffd")); err != nil {
		t.Errorf("the replacement character in UTF-8: %v", err)
	}
}

// A reader that waits for more input deadlocks the bubble.
func TestShortAnswersDoNotWait(t *testing.T) {
	for _, answer := range []string{"\n", "y\n", "\u00e9\n"} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			go func() { _, _ = io.WriteString(w, answer) }()
			got, err := bufio.NewReader(input.NewTextReader(bufio.NewReader(r))).ReadString('\n')
			if err != nil || got != answer {
				t.Errorf("%q: got %q, %v", answer, got, err)
			}
		})
	}
}

// FuzzText: what is accepted is UTF-8 without NUL bytes.
func FuzzText(f *testing.F) {
	for _, raw := range saved("a: \u00e9\n") {
		f.Add([]byte(raw))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if text, err := input.Text(raw); err == nil && (!utf8.Valid(text) || bytes.Contains(text, []byte{0})) {
			t.Errorf("%q: got %q", raw, text)
		}
	})
}
