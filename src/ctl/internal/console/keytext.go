package console

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/valueview"
)

func unquote(text string) (string, error) {
	plain, err := strconv.Unquote(strings.TrimSpace(text))
	if err != nil {
		return "", errors.New(`quoted text must end with a quote, and may contain escapes such as \n, \" and \x00`)
	}
	return plain, nil
}

const (
	// maxKeyTextBytes is the longest key that is shown whole, and that goes into a link.
	maxKeyTextBytes = keys.MaxLabelBytes
	maxLongKeyBytes = 32 << 20
	// handlePrefix is how no quoted key begins.
	handlePrefix = `""long-`
)

func label(key string) string { return keys.Label(key) }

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
