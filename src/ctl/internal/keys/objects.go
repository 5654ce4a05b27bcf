package keys

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"quoin.dev/pkg/input"
)

const (
	recordForm = `{"key":"a","value":"b"}`
	// recordFields is the number of fields in a record. An object with more repeats one, or has an unknown one.
	recordFields = 6
)

// fieldNames are those of a record.
var fieldNames = [recordFields]string{"quoin_export", "key", "key_base64", "value", "value_base64", "lease"}

// An objectReader splits text into JSON objects. It accepts what editors and jq make of JSON Lines: a byte-order mark, UTF-16,
// CRLF, blank lines, indented objects, and an array of them.
type objectReader struct {
	in      *bufio.Reader
	limit   input.Limit // for one object, with the space before it
	line    int64
	inArray bool
	object  []byte
}

func newObjectReader(r io.Reader, limit input.Limit) *objectReader {
	return &objectReader{in: bufio.NewReaderSize(input.NewTextReader(bufio.NewReader(r)), 64<<10), limit: limit, line: 1}
}

// next returns an object, which is valid until the next call, and the line where it begins. At the end it returns io.EOF.
func (r *objectReader) next() (object []byte, line int64, err error) {
	r.object, line = r.object[:0], r.line
	var depth int
	var inString, escaped bool
	var stringStart int
	var fields [][]byte
	for size := int64(1); ; size++ {
		b, err := r.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF) && (depth > 0 || r.inArray):
			return nil, line, fmt.Errorf("line %d is incomplete, so the file is truncated; export or copy it again", line)
		case err != nil:
			return nil, line, err
		case size > r.limit.Bytes:
			return nil, line, fmt.Errorf("line %d is %w", line, &input.TooLargeError{Limit: r.limit})
		case b == 0:
			return nil, line, fmt.Errorf("line %d has a NUL byte, as in UTF-16 or binary data; import reads the text that export writes", r.line)
		case b == '\n' && inString:
			return nil, line, fmt.Errorf(`line %d ends inside a string; close it with ", or write a line break as \n`, r.line)
		case b == '\n':
			r.line++
		}
		if depth == 0 && b != '{' {
			if line = r.line; !r.separates(b) {
				return nil, line, fmt.Errorf("line %d is not of the form %s", line, recordForm)
			}
			continue
		}
		r.object = append(r.object, b)
		switch {
		case escaped:
			escaped = false
		case inString:
			escaped, inString = b == '\\', b != '"'
		case b == '"':
			inString, stringStart = true, len(r.object)
		case b == ':' && depth == 1 && len(fields) <= recordFields: // the decoder would keep the last value
			name, _, _ := bytes.Cut(r.object[stringStart:], []byte(`"`))
			if slices.ContainsFunc(fields, func(f []byte) bool { return bytes.EqualFold(f, name) }) {
				return nil, line, fmt.Errorf("line %d repeats the field %s; each key needs an object of its own", r.line, Label(string(name)))
			}
			for _, known := range fieldNames { // the decoder would ignore the case
				if string(name) != known && bytes.EqualFold(name, []byte(known)) {
					return nil, line, fmt.Errorf("line %d has the unknown field %s; write %s", r.line, Label(string(name)), known)
				}
			}
			fields = append(fields, name)
		case b == '{':
			depth++
		case b == '}':
			depth--
		}
		if depth > 0 {
			continue
		}
		if !utf8.Valid(r.object) {
			return nil, line, fmt.Errorf("line %d is not UTF-8; save the text as UTF-8", line)
		}
		return r.object, line, nil
	}
}

// separates reports whether b may stand between two objects. It consumes the rest of a byte-order mark.
func (r *objectReader) separates(b byte) bool {
	const byteOrderMark = "\ufeff" // each of several concatenated files may begin with one
	if b == byteOrderMark[0] {
		rest, _ := r.in.Peek(len(byteOrderMark) - 1) // after an error, it is too short
		isMark := string(rest) == byteOrderMark[1:]
		_, _ = r.in.Discard(len(rest)) // these bytes are buffered
		return isMark
	}
	if b == '[' && !r.inArray || b == ']' && r.inArray {
		r.inArray = !r.inArray
		return true
	}
	return b == ' ' || b == '\t' || b == '\r' || b == '\n' || b == ',' && r.inArray
}
