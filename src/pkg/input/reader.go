package input

import (
	"bufio"
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewTextReader returns a reader that converts in to UTF-8 without a byte-order mark (BOM). It does not read ahead, so another
// reader can continue on in after the end of a line.
func NewTextReader(in *bufio.Reader) io.Reader { return &reader{in: in} }

type reader struct {
	in   *bufio.Reader
	text io.Reader // set by the first Read, because detection may block on interactive input
}

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		r.text = decodeFrom(r.in)
	}
	return r.text.Read(p)
}

// decodeFrom detects the encoding from the first bytes. It waits for a second byte only if the text cannot end after the first.
func decodeFrom(in *bufio.Reader) io.Reader {
	first, err := in.Peek(1)
	if err != nil {
		return in
	}
	switch first[0] {
	case utf8BOM[0]:
		if start, _ := in.Peek(len(utf8BOM)); bytes.Equal(start, utf8BOM) {
			_, _ = in.Discard(len(utf8BOM)) // cannot fail after Peek
		}
	case utf16LEBOM[0], utf16BEBOM[0], 0: // none of them begins a text in UTF-8
		return decodeUTF16(in, unicode.BigEndian)
	default:
		if in.Buffered() < 2 {
			break
		}
		if start, _ := in.Peek(2); start[1] == 0 { // ASCII in UTF-16
			return decodeUTF16(in, unicode.LittleEndian)
		}
	}
	return in
}

// decodeUTF16 decodes UTF-16 in the given byte order, unless a BOM overrides it.
func decodeUTF16(in io.Reader, order unicode.Endianness) io.Reader {
	return transform.NewReader(oneByteReader{in}, unicode.UTF16(order, unicode.UseBOM).NewDecoder())
}

// oneByteReader reads one byte at a time, to keep transform.Reader from reading ahead.
type oneByteReader struct{ io.Reader }

func (s oneByteReader) Read(p []byte) (int, error) { return s.Reader.Read(p[:min(len(p), 1)]) }

// Name returns the encoding that the byte-order mark of text indicates, or "" if there is none.
func Name(text []byte) string {
	switch {
	case bytes.HasPrefix(text, utf8BOM):
		return "UTF-8 with a byte-order mark"
	case bytes.HasPrefix(text, utf16LEBOM), bytes.HasPrefix(text, utf16BEBOM):
		return "UTF-16"
	}
	return ""
}
