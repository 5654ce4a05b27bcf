package clientcheck

import (
	"fmt"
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

// siblings reports whether two keys look like those of two instances or jobs: they begin with the same word, and differ in exactly one
// path segment.
func siblings(a, b string) bool {
	if firstWord(a) != firstWord(b) || strings.Count(a, "/") != strings.Count(b, "/") {
		return false
	}
	different, others := 0, strings.Split(b, "/")
	for i, segment := range strings.Split(a, "/") {
		if segment != others[i] {
			different++
		}
	}
	return different == 1
}

func firstWord(key string) string {
	key = strings.TrimLeft(key, "/")
	return strings.TrimSuffix(key, strings.TrimLeftFunc(key, unicode.IsLetter))
}
