package lease

import (
	"slices"
	"sort"
)

// maxChunkKeys bounds the keys that an insertion moves.
const maxChunkKeys = 128

// keySet is a sorted list of keys, split into chunks that are never empty. The zero value is the empty set.
type keySet [][]string

// search returns the place of the first key that is not less than key, or else the end of the last chunk. s must not be empty.
func (s keySet) search(key string) (chunk, i int, found bool) {
	if last := s[len(s)-1]; last[len(last)-1] < key { // keys often arrive in order
		return len(s) - 1, len(last), false
	}
	chunk = sort.Search(len(s)-1, func(c int) bool { return s[c][len(s[c])-1] >= key })
	i, found = slices.BinarySearch(s[chunk], key)
	return chunk, i, found
}

// with adds a key. Like append, it may modify s.
func (s keySet) with(key string) keySet {
	if len(s) == 0 {
		return keySet{{key}}
	}
	c, i, found := s.search(key)
	if found {
		return s
	}
	if s[c] = slices.Insert(s[c], i, key); len(s[c]) == maxChunkKeys {
		lower := slices.Clone(s[c][:maxChunkKeys/2])
		s[c] = slices.Delete(s[c], 0, len(lower))
		return slices.Insert(s, c, lower)
	}
	return s
}

// without removes a key. It may modify s.
func (s keySet) without(key string) keySet {
	if len(s) == 0 {
		return s
	}
	c, i, found := s.search(key)
	if !found {
		return s
	}
	switch s[c] = slices.Delete(s[c], i, i+1); {
	case len(s[c]) == 0:
		return slices.Delete(s, c, c+1)
	case len(s[c]) < cap(s[c])/4:
		s[c] = slices.Clone(s[c])
	}
	return s
}

// seek returns the first key that is not less than from.
func (s keySet) seek(from string) (key string, ok bool) {
	if len(s) > 0 {
		if c, i, _ := s.search(from); i < len(s[c]) {
			return s[c][i], true
		}
	}
	return "", false
}
