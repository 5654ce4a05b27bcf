package input

import (
	"errors"
	"math/big"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// ErrQuote means that a value begins or ends with an unmatched quotation mark.
var ErrQuote = errors.New("unmatched quotation mark; write the value without quotes")

// quotes lists the recognized quote pairs. It includes typographic quotes, which editors and web pages substitute for "
// and '.
var quotes = [][2]string{{`"`, `"`}, {`'`, `'`}, {"`", "`"}, {"\u201c", "\u201d"}, {"\u201e", "\u201c"}, {"\u2018", "\u2019"}}

// Trim removes white space, line ends and invisible characters around a text.
func Trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}

// Value returns a value without the blanks and quotes around it. Error: ErrQuote.
func Value(s string) (string, error) {
	s = Trim(s)
	for _, q := range quotes {
		rest, opened := strings.CutPrefix(s, q[0])
		if !opened {
			continue
		}
		inner, closed := strings.CutSuffix(rest, q[1])
		switch {
		case closed && !strings.Contains(inner, q[1]):
			return Value(inner)
		case closed && q[1] == `"` && !strings.Contains(strings.ReplaceAll(inner, `\"`, ""), `"`):
			return Value(strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(inner))
		}
		return "", ErrQuote
	}
	for _, q := range quotes {
		if strings.HasSuffix(s, q[1]) {
			return "", ErrQuote
		}
	}
	return s, nil
}

// Bool reads the words for true and false that Go knows, and those of YAML 1.1, in any case.
func Bool(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "y", "yes", "on":
		return true, nil
	case "n", "no", "off":
		return false, nil
	}
	return strconv.ParseBool(s)
}

var floatForm = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?[eE]\+?[0-9]{1,2}$|^-?[0-9]+\.0$`)

// Integer rewrites 8.589934592e+09, which is Helm's format for large numbers, and 250.0 as integers. It leaves other
// text unchanged, and also 10.000, since that means ten thousand in some locales.
func Integer(s string) string {
	const maxBytes = 64 // converting digits takes quadratic time
	if len(s) > maxBytes || !floatForm.MatchString(s) {
		return s
	}
	if n, ok := new(big.Rat).SetString(s); ok && n.IsInt() {
		return n.Num().String()
	}
	return s
}

// comment matches from a # that starts a word or has a space after it: systemd reads NAME="value" # text as value# text.
var comment = regexp.MustCompile(`(?m)(^|[ \t]+)#.*|#.*[ \t].*`)

// cutComments returns the value of a variable without trailing comments. A shell drops them from a file of variables,
// but systemd, Docker and Kubernetes keep them in the value. Do not use it on a credential.
func cutComments(s string) (value string, found bool) {
	s = Trim(s)
	value = comment.ReplaceAllString(s, "")
	return value, value != s
}

// placeholder needs three letters between percent signs, because a URL escapes a byte with two.
var placeholder = regexp.MustCompile(`\$[({A-Za-z_]|\{\{|%[A-Za-z_]{3,}%`)

// List splits a list at commas and line breaks. Quotes may enclose the whole list, an item, or the part of an item
// after =. Brackets may enclose the whole list. Leading and trailing commas are ignored. An empty item between two
// others is kept, because it indicates a missing value. Error: ErrQuote.
func List(s string) ([]string, error) {
	if whole, err := Value(s); err == nil {
		s = whole
	}
	s = Trim(withoutBrackets(Trim(s)))
	if s == "" {
		return nil, nil
	}
	var items []string
	for part := range strings.SplitSeq(s, ",") {
		lines := strings.FieldsFunc(Trim(part), func(r rune) bool { return r == '\n' || r == '\r' })
		if len(lines) == 0 {
			lines = []string{""}
		}
		for _, line := range lines {
			if len(lines) > 1 && Trim(line) == "" {
				continue
			}
			item, err := listItem(line)
			if err != nil {
				return nil, err
			}
			items = append(items, item)
		}
	}
	for len(items) > 0 && items[0] == "" {
		items = items[1:]
	}
	for len(items) > 0 && items[len(items)-1] == "" {
		items = items[:len(items)-1]
	}
	return items, nil
}

func listItem(s string) (string, error) {
	if name, value, ok := strings.Cut(s, "="); ok && !strings.ContainsAny(Trim(s)[:1], "\"'") {
		value, err := Value(value)
		return Trim(name) + "=" + value, err
	}
	return Value(s)
}

// withoutBrackets removes a pair of brackets that encloses all of s, unless s is a bracketed IPv6 address.
func withoutBrackets(s string) string {
	if !strings.HasPrefix(s, "[") || !strings.HasSuffix(s, "]") {
		return s
	}
	if ip, err := netip.ParseAddr(s[1 : len(s)-1]); err == nil && ip.Is6() {
		return s
	}
	depth := 0
	for i, r := range s {
		switch r {
		case '[':
			depth++
		case ']':
			depth--
		}
		if depth == 0 && i < len(s)-1 {
			return s
		}
	}
	return s[1 : len(s)-1]
}
