package auth

import (
	"cmp"
	"slices"
	"sort"

	"quoin.dev/api/authpb"
)

// span is the key range [begin, end), or all keys from begin on if unbounded is set. end is then empty.
type span struct {
	begin, end string
	unbounded  bool
}

// spans is a set of keys: disjoint spans in order, with a gap between any two. So a range of keys is in the set if and only if
// it is in one of its spans.
type spans []span

// openEnd as the end of a range stands for all keys that follow.
const openEnd = "\x00"

// spanOf returns the span of a permission or range. An empty end means a single key.
func spanOf(key, end string) span {
	switch end {
	case "":
		return span{begin: key, end: key + "\x00"}
	case openEnd:
		return span{begin: key, unbounded: true}
	}
	return span{begin: key, end: end}
}

// empty reports whether s contains no keys. Old versions may have stored such ranges (etcd#15619).
func (s span) empty() bool { return !s.unbounded && s.end <= s.begin }

// mergeSpans builds a set from spans that may overlap and come in any order.
func mergeSpans(all []span) spans {
	all = slices.DeleteFunc(all, span.empty)
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.begin, b.begin) })
	var set spans
	for _, s := range all {
		if len(set) == 0 || (!set[len(set)-1].unbounded && set[len(set)-1].end < s.begin) {
			set = append(set, s)
			continue
		}
		last := &set[len(set)-1]
		if s.unbounded {
			last.unbounded, last.end = true, ""
		}
		if !last.unbounded {
			last.end = max(last.end, s.end)
		}
	}
	return set
}

// spanWith finds the span that has the key.
func spanWith[K string | []byte](set spans, key K) (span, bool) {
	s, ok := spanAt(set, key)
	return s, ok && (s.unbounded || string(key) < s.end)
}

// contains reports whether the set has all keys of a request's range. An empty range is checked as the single key at its start.
func (set spans) contains(key, end []byte) bool {
	switch {
	case string(end) == openEnd:
		s, ok := spanAt(set, key)
		return ok && s.unbounded
	case string(end) <= string(key): // one key, or no key at all
		_, ok := spanWith(set, key)
		return ok
	}
	s, ok := spanAt(set, key)
	return ok && (s.unbounded || string(end) <= s.end)
}

// spanAt finds the last span that begins at or before key.
func spanAt[K string | []byte](set spans, key K) (span, bool) {
	i := sort.Search(len(set), func(i int) bool { return set[i].begin > string(key) })
	if i == 0 {
		return span{}, false
	}
	return set[i-1], true
}

// grants are the keys that a user may read and write.
type grants struct{ read, write spans }

// grantsOf returns the union of the permissions of roles.
func grantsOf(roles []*authpb.Role) grants {
	var read, write []span
	for _, r := range roles {
		for _, p := range r.KeyPermission {
			s := spanOf(string(p.Key), string(p.RangeEnd))
			if p.PermType == authpb.Permission_READ || p.PermType == authpb.Permission_READWRITE {
				read = append(read, s)
			}
			if p.PermType == authpb.Permission_WRITE || p.PermType == authpb.Permission_READWRITE {
				write = append(write, s)
			}
		}
	}
	return grants{mergeSpans(read), mergeSpans(write)}
}
