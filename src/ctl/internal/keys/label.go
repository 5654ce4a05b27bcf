package keys

import (
	"fmt"
	"unicode/utf8"

	"quoin.dev/ctl/internal/valueview"
)

// MaxLabelBytes is the longest key that is shown whole.
const MaxLabelBytes = 512

// Label returns a key or a name for display.
func Label(key string) string {
	if len(key) > MaxLabelBytes {
		return fmt.Sprintf("%s… (%d bytes)", valueview.QuoteKey(Cut(key, MaxLabelBytes/4)), len(key))
	}
	return valueview.QuoteKey(key)
}

// Cut returns at most limit bytes of text. It does not split a character.
func Cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for i := 1; i < utf8.UTFMax && !utf8.RuneStart(text[limit]); i++ {
		limit--
	}
	return text[:limit]
}
