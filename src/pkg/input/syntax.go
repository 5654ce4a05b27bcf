package input

import (
	"strconv"
	"strings"
)

// A Syntax is the way in which the value of a flag or a variable is read. Quotes, spaces and line ends around a value
// are dropped, unless it is a password. A trailing comment is dropped where it cannot be part of the value.
type Syntax int

// The syntaxes.
const (
	AsText      Syntax = iota // a name or a path
	AsList                    // of names or paths; Read separates them with commas only
	AsAddresses               // a list of URLs or endpoints
	AsWord                    // a duration, or one of several choices
	AsInteger
	AsBool
	AsUser // name or name:password
	AsPassword
	AsKey // a key or a prefix in the store, which is used as given
)

// A Doubt is a part of a value that is used as given, as etcd does, although that is rarely meant.
type Doubt string

// The doubts. Warnings give their text as the reason.
const (
	Comment          Doubt = "inline comment is treated as part of the value; move it to its own line"
	Placeholder      Doubt = "value contains an unexpanded variable or template"
	LiteralPath      Doubt = "path is used literally, including the leading ~ or trailing comma"
	PaddedCredential Doubt = "quotes or spaces around a credential are treated as part of it"
)

// Read returns the text to parse or use. With ErrQuote, that is the given text.
func (s Syntax) Read(given string) (text string, doubts []Doubt, err error) {
	switch s {
	case AsKey:
		return given, nil, nil
	case AsUser:
		return readUser(Secret(given)), nil, nil
	case AsPassword:
		if text = Secret(given); IsPadded(text) {
			doubts = append(doubts, PaddedCredential)
		}
		return text, doubts, nil
	}
	text, hasComment := cutComments(given)
	if hasComment && (s == AsText || s == AsList) {
		text, doubts = given, append(doubts, Comment)
	}
	if placeholder.MatchString(text) {
		doubts = append(doubts, Placeholder)
	}
	if text, err = s.normalize(text); err != nil {
		return given, doubts, err
	}
	if strings.HasPrefix(text, "~/") {
		doubts = append(doubts, LiteralPath)
	}
	return text, doubts, nil
}

func (s Syntax) normalize(text string) (string, error) {
	if s == AsList || s == AsAddresses {
		items, err := List(text)
		return strings.Join(items, ","), err
	}
	text, err := Value(text)
	if err != nil || s == AsText {
		return text, err
	}
	text = strings.TrimRight(text, ",; ")
	if s == AsInteger {
		return Integer(text), nil
	}
	if on, err := Bool(text); s == AsBool && err == nil {
		return strconv.FormatBool(on), nil
	}
	return text, nil
}

// readUser keeps the spaces and quotes of a password that follows the name.
func readUser(text string) string {
	if name, err := Value(text); err == nil && !strings.Contains(text, ":") {
		return name
	}
	if n := len(text); n > 1 && text[0] == text[n-1] && (text[0] == '"' || text[0] == '\'') {
		return text[1 : n-1]
	}
	return text
}
