package input

import (
	"fmt"
	"strings"
)

// ReadPassword returns the password in a file, without final line breaks. Spaces, quotes and # are part of it. A file
// that is empty or not text is an error: the API carries only UTF-8, so nobody could log in with its bytes.
func ReadPassword(path string) (string, error) {
	text, err := Password.ReadText(path)
	if err != nil {
		return "", err
	}
	password := Secret(string(text))
	if password == "" {
		return "", fmt.Errorf("the password file %s is empty", path)
	}
	return password, nil
}

// Secret returns a credential without the line breaks that end a file or a Kubernetes Secret. It may contain anything
// else.
func Secret(s string) string { return strings.TrimRight(s, "\r\n") }

// IsPadded reports whether a password has spaces or a pair of quotes around it, which its owner may not know about.
func IsPadded(password string) bool {
	bare, err := Value(password)
	return Trim(password) != password || err == nil && bare != password
}
