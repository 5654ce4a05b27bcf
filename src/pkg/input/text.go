package input

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decoder removes a byte-order mark, and converts UTF-16 that has one to UTF-8. It leaves other bytes as they are.
func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Decode converts text that starts with a byte-order mark to UTF-8 without one. It checks nothing, and preserves line
// endings.
func Decode(raw []byte) []byte {
	text, _, _ := transform.Bytes(decoder(), raw) // it cannot fail: broken UTF-16 becomes U+FFFD
	return text
}

// HasByteOrderMark reports whether Decode would change raw.
func HasByteOrderMark(raw []byte) bool {
	start := raw[:min(len(raw), utf8.UTFMax)]
	return !bytes.Equal(Decode(start), start)
}

// Text is Decode for input that must be text. The error names the first line that is not, and says how to save it.
func Text(raw []byte) ([]byte, error) {
	text := Decode(raw)
	line := func(at int) int { return 1 + bytes.Count(text[:at], []byte{'\n'}) }
	if at := bytes.IndexByte(text, 0); at >= 0 {
		return nil, fmt.Errorf("line %d has a NUL byte, as in UTF-16 or binary data; save the text as UTF-8", line(at))
	}
	// IndexRune finds invalid UTF-8, and also the U+FFFD that stands for broken UTF-16.
	if at := bytes.IndexRune(text, utf8.RuneError); at >= 0 && !utf8.Valid(raw) {
		return nil, fmt.Errorf("line %d is not UTF-8; save the text as UTF-8", line(at))
	}
	return text, nil
}

// NewTextReader returns a reader that decodes in as Decode does. It reads nothing before its first Read.
func NewTextReader(in *bufio.Reader) io.Reader { return &textReader{in: in} }

type textReader struct {
	in   *bufio.Reader
	text io.Reader // set by the first Read
}

func (r *textReader) Read(p []byte) (int, error) {
	if r.text == nil {
		first, err := r.in.Peek(1)
		if err != nil {
			return 0, err
		}
		// The decoder waits for three bytes, which would hang a prompt that is answered with "y" or an empty line.
		r.text = r.in
		if first[0] >= utf8.RuneSelf {
			r.text = transform.NewReader(r.in, decoder())
		}
	}
	return r.text.Read(p)
}
