package console

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"quoin.dev/ctl/internal/valueview"
)

func unquote(text string) (string, error) {
	plain, err := strconv.Unquote(strings.TrimSpace(text))
	if err != nil {
		return "", errors.New(`quoted text must end with a quote, and may contain escapes such as \n, \" and \x00`)
	}
	return plain, nil
}

// cut returns at most limit bytes of text. It does not split a character.
func cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for i := 1; i < utf8.UTFMax && !utf8.RuneStart(text[limit]); i++ {
		limit--
	}
	return text[:limit]
}

const (
	// maxKeyTextBytes is the longest key that is shown whole, and that goes into a link.
	maxKeyTextBytes = 512
	maxLongKeyBytes = 32 << 20
	// handlePrefix is how no quoted key begins.
	handlePrefix = `""long-`
)

// label returns a key or a name for display.
func label(key string) string {
	if len(key) > maxKeyTextBytes {
		return fmt.Sprintf("%s… (%d bytes)", valueview.QuoteKey(cut(key, maxKeyTextBytes/4)), len(key))
	}
	return valueview.QuoteKey(key)
}

// longKeys remembers the most recently shown keys that are too long for a link. A key can have a megabyte.
type longKeys struct {
	mu    sync.Mutex // guards the fields below
	keys  map[string]string
	order []string // handles, oldest first
	bytes int
}

// encode returns the parameter for a key.
func (l *longKeys) encode(key string) string {
	if len(key) <= maxKeyTextBytes {
		return valueview.QuoteKey(key)
	}
	handle := fmt.Sprintf("%s%x", handlePrefix, sha256.Sum256([]byte(key)))
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys == nil {
		l.keys = map[string]string{}
	}
	if l.keys[handle] == "" {
		l.keys[handle], l.order, l.bytes = strings.Clone(key), append(l.order, handle), l.bytes+len(key)
	}
	for ; l.bytes > maxLongKeyBytes; l.order = l.order[1:] {
		l.bytes -= len(l.keys[l.order[0]])
		delete(l.keys, l.order[0])
	}
	return handle
}

func (l *longKeys) decode(text string) (string, error) {
	switch {
	case !strings.HasPrefix(text, `"`):
		return text, nil
	case !strings.HasPrefix(text, handlePrefix):
		return unquote(text)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if key := l.keys[text]; key != "" {
		return key, nil
	}
	return "", errors.New("the link to this very long key has expired: search for it again")
}
