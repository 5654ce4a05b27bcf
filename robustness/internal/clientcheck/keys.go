package clientcheck

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// keyRange is the keys from start up to, but excluding, end. An empty end means that there is no limit.
type keyRange struct{ start, end string }

func oneKey(key string) keyRange { return keyRange{key, key + "\x00"} }

// rangeOf returns the keys that a request names.
func rangeOf(r interface {
	GetKey() []byte
	GetRangeEnd() []byte
},
) keyRange {
	switch key, end := string(r.GetKey()), string(r.GetRangeEnd()); end {
	case "":
		return oneKey(key)
	case "\x00":
		return keyRange{key, ""}
	default:
		return keyRange{key, end}
	}
}

func (r keyRange) single() bool { return r == oneKey(r.start) }

func (r keyRange) contains(key string) bool { return r.start <= key && (r.end == "" || key < r.end) }

func (r keyRange) overlaps(other keyRange) bool {
	return r.contains(other.start) || other.contains(r.start)
}

func (r keyRange) covers(other keyRange) bool {
	return r.start <= other.start && (r.end == "" || other.end != "" && other.end <= r.end)
}

func (r keyRange) String() string {
	if r.start <= "\x00" && r.end == "" {
		return "all keys"
	}
	return quote(r.start)
}

func quote(key string) string { return fmt.Sprintf("%.80q", key) }

// A service may put a name of its own choice into any part of a key, and choose another after a fault. So what it starts after the first
// fault can take the place of what it has stopped.

// outline returns the activity with only the words of its key, separated by spaces.
func (a activity) outline() activity {
	a.key = strings.Join(a.words(), " ")
	return a
}

// words splits the key at its punctuation, and omits the names, which contain a digit.
func (a activity) words() []string {
	parts := strings.FieldsFunc(a.key, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsNumber(r) })
	return slices.DeleteFunc(parts, func(part string) bool { return strings.ContainsFunc(part, unicode.IsNumber) })
}

// sameKind reports whether one activity could be the other under a new name.
func (a activity) sameKind(b activity) bool { return a.verb == b.verb && a.isFamily == b.isFamily }

// shared counts the words that occur in the key of an activity.
func shared(words []string, a activity) int {
	others := a.words()
	return len(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !slices.Contains(others, word) }))
}

// succeeds reports whether a new activity may replace a former one of its kind: nothing that the lab has learned has more words in common
// with it. A new name adds no word that another key has, so the true predecessor always qualifies.
func (c *instance) succeeds(next, former activity) bool {
	words := next.words()
	own := shared(words, former)
	for a := range c.routine.seen {
		if a.sameKind(next) && shared(words, a) > own {
			return false
		}
	}
	isOneName := !strings.Contains(strings.Trim(replaceIdentifiers(former.key, ""), "/"), "/") // Only then may all words change.
	return own > 0 || c.learned != 0 && isOneName
}
