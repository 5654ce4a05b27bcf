package input

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

var (
	utf8BOM    = []byte{0xef, 0xbb, 0xbf}
	utf16LEBOM = []byte{0xff, 0xfe}
	utf16BEBOM = []byte{0xfe, 0xff}
)

// ErrUTF16 means that a text in UTF-16 ends in half a character.
var ErrUTF16 = errors.New("the text is truncated UTF-16; save it as UTF-8")

// Text converts text to UTF-8 without a byte-order mark (BOM). It accepts UTF-8, and UTF-16 in either byte order, with or
// without a BOM. It preserves line endings. Do not use it on values that may be binary, because it could alter them.
//
// Errors say what is wrong and how to save the text. For another encoding, such as Windows-1252, the error names the first line
// that is not valid UTF-8.
func Text(raw []byte) ([]byte, error) {
	text, err := io.ReadAll(NewTextReader(bufio.NewReader(bytes.NewReader(raw))))
	if err != nil {
		return nil, err
	}
	if half := []byte("\ufffd"); len(raw)%2 != 0 && bytes.HasSuffix(text, half) && !bytes.HasSuffix(raw, half) {
		return nil, ErrUTF16
	}
	if utf8.Valid(text) {
		return text, nil
	}
	for at := 0; ; {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size <= 1 {
			return nil, fmt.Errorf("line %d is not UTF-8 (byte 0x%02x); save the text as UTF-8", 1+bytes.Count(text[:at], []byte{'\n'}), text[at])
		}
		at += size
	}
}
