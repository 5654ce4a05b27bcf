package input_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"quoin.dev/pkg/input"
)

func inUTF16(text string, order binary.AppendByteOrder) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}

func TestDecode(t *testing.T) {
	const text = "name: d\u00e9j\u00e0 \U0001f511\r\n"
	for name, raw := range map[string][]byte{
		"UTF-8":                   []byte(text),
		"UTF-8 with a mark":       []byte("\ufeff" + text),
		"UTF-16LE with a mark":    inUTF16("\ufeff"+text, binary.LittleEndian),
		"UTF-16BE with a mark":    inUTF16("\ufeff"+text, binary.BigEndian),
		"UTF-16LE without a mark": inUTF16(text, binary.LittleEndian),
		"UTF-16BE without a mark": inUTF16(text, binary.BigEndian),
	} {
		if got, err := input.Text(raw); err != nil || string(got) != text {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	for _, text := range []string{"", "a", "\ufeff"} {
		if got, err := input.Text([]byte(text)); err != nil || string(got) != strings.TrimPrefix(text, "\ufeff") {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestDecodeErrors(t *testing.T) {
	for raw, want := range map[string]string{
		"a: b\nc: d\xe9j\xe0 vu\n": "line 2 is not UTF-8 (byte 0xe9); save the text as UTF-8",
		"\xff\xfea\x00b":           "truncated UTF-16",
	} {
		if got, err := input.Text([]byte(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v", raw, got, err)
		}
	}
}

// FuzzDecode: what is decoded is UTF-8, and decoding it again changes nothing.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "a\x00b\x00", "\xff\xfe", "\xef\xbb\xbfa", "\xe9"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := input.Text(raw)
		if err != nil || bytes.ContainsAny(got, "\x00\ufeff") {
			return
		}
		if again, err := input.Text(got); err != nil || !bytes.Equal(again, got) {
			t.Errorf("%q became %q and then %q, %v", raw, got, again, err)
		}
	})
}
