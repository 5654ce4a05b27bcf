package longevity

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"

	"quoin.dev/api/mvccpb"
)

// mirror is the key space according to a watch of all keys.
type mirror struct {
	mu       sync.Mutex // guards the fields below
	revision int64
	keys     map[string]*mvccpb.KeyValue
}

// apply applies the events of one response, and returns the first violation. Revisions must be consecutive, each must arrive in one
// response, and previous values must match.
func (m *mirror) apply(events []*mvccpb.Event) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, e := range events {
		key, revision := string(e.Kv.Key), e.Kv.ModRevision
		continues := i > 0 && revision == m.revision
		if !continues && revision != m.revision+1 {
			err = cmp.Or(err, wrong("revision %d follows revision %d", revision, m.revision))
		}
		if !matches(e.PrevKv, m.keys[key]) {
			err = cmp.Or(err, wrong("the previous value at revision %d is {%v}, expected {%v}", revision, e.PrevKv, m.keys[key]))
		}
		m.revision, m.keys[key] = revision, e.Kv
		if e.Type == mvccpb.Event_DELETE {
			delete(m.keys, key)
		}
	}
	return err
}

// state returns the keys in order, and their revision.
func (m *mirror) state() ([]*mvccpb.KeyValue, int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.SortedFunc(maps.Values(m.keys), func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) }), m.revision
}

// matches compares two keys, which may be nil. It compares revisions only if want has them.
func matches(got, want *mvccpb.KeyValue) bool {
	if got == nil || want == nil {
		return got == want
	}
	revisions := want.ModRevision == 0 || got.ModRevision == want.ModRevision && got.CreateRevision == want.CreateRevision
	content := bytes.Equal(got.Key, want.Key) && bytes.Equal(got.Value, want.Value)
	return revisions && content && got.Version == want.Version && got.Lease == want.Lease
}

func compare(what string, got, want []*mvccpb.KeyValue) error {
	for i := range min(len(got), len(want)) {
		if !matches(got[i], want[i]) {
			return wrong("%s has {%v}, expected {%v}", what, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		return wrong("%s has %d keys, expected %d", what, len(got), len(want))
	}
	return nil
}
