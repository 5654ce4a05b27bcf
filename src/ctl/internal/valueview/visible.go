package valueview

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Visible replaces what a reader could not see with Go escapes: invalid UTF-8, control characters other than newline and tab,
// bidirectional controls, spaces other than U+0020, and other characters without a glyph. Letters of all scripts stay.
// So do backslashes, which means that two strings can have the same result.
func Visible(s string) string {
	var out strings.Builder
	out.Grow(len(s))
	var quoted []byte
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 || isInvisible(r) {
			quoted = strconv.AppendQuoteToASCII(quoted[:0], s[:size])
			out.Write(quoted[1 : len(quoted)-1])
		} else {
			out.WriteString(s[:size])
		}
		s = s[size:]
	}
	return out.String()
}

func isInvisible(r rune) bool {
	switch r {
	case '\n', '\t':
		return false
	case '\u2800', '\ufffc', '\U0001d159': // Blank symbols: Braille blank, object replacement and null notehead.
		return true
	}
	return !unicode.IsPrint(r) ||
		r > unicode.MaxLatin1 && unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// QuoteKey returns a key as it is shown and typed: unchanged if every character of it is visible, and otherwise as a Go string literal.
func QuoteKey(key string) string {
	if Visible(key) == key && strings.TrimSpace(key) == key && !strings.ContainsAny(key, "\n\t") && !strings.HasPrefix(key, `"`) {
		return key
	}
	return Quote(key)
}

// Quote returns a Go string literal in which every character is visible.
func Quote(text string) string { return Visible(strconv.Quote(text)) }
