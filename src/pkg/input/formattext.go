package input

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// detectText distinguishes HTTP responses that a download saved instead of the file from other text.
func detectText(head []byte) Format {
	if !isText(head) {
		return Format{}
	}
	start := bytes.ToLower(bytes.TrimSpace(bytes.TrimPrefix(head, []byte("\xef\xbb\xbf"))))
	switch {
	case bytes.HasPrefix(start, []byte("<!doctype html")), bytes.HasPrefix(start, []byte("<html")), bytes.HasPrefix(start, []byte("<head")):
		return Format{"a web page", "the download probably returned an error or login page; read it, then download the file again"}
	case bytes.HasPrefix(start, []byte("<?xml")), bytes.HasPrefix(start, []byte("<error>")):
		return Format{"an XML document", "if it was downloaded, it is probably an error response; read it, then download the file again"}
	case bytes.HasPrefix(start, []byte("{")):
		return JSON
	}
	return TextFile
}

// isText reports whether the beginning of a file is text in UTF-8. Its last character may be cut off.
func isText(head []byte) bool {
	for len(head) > 0 {
		r, size := utf8.DecodeRune(head)
		if r == utf8.RuneError && size == 1 {
			return !utf8.FullRune(head)
		}
		if unicode.IsControl(r) && !unicode.IsSpace(r) && r != '\x1b' {
			return false
		}
		head = head[size:]
	}
	return true
}
