package clientcheck

import (
	"cmp"
	"slices"
	"time"

	"quoin.dev/api/mvccpb"
)

// maxChanges bounds the history. A gap is compared with it as soon as the watch resumes.
const maxChanges = 100_000

// store is what has happened to the keys, and what clients have read of that.
type store struct {
	revision int64
	changes  []change // by revision
	reads    map[keyRange]read
}

type change struct {
	key      string
	revision int64
	deleted  bool
}

// read has the highest revision and the latest time at which keys were read.
type read struct {
	revision int64
	at       time.Duration
}

func (r read) merge(other read) read {
	return read{max(r.revision, other.revision), max(r.at, other.at)}
}

func newStore() store { return store{reads: map[keyRange]read{}} }

// Revision returns the latest revision that Commit has reported.
func (c *Checker) Revision() int64 {
	defer c.lock()()
	return c.instances[0].store.revision
}

// Commit reports the events of whole revisions, in order, from a watch that started at a revision. It ignores those that it already has.
func (c *Checker) Commit(start int64, events []*mvccpb.Event) {
	defer c.lock()()
	for _, one := range c.instances {
		one.commit(start, events)
	}
	for _, one := range c.instances {
		one.updateTenures(events)
	}
}

func (c *instance) commit(start int64, events []*mvccpb.Event) {
	s := &c.store
	known := s.revision
	if start > known+1 { // The lab's watch was compacted, and may have missed the return of a key.
		clear(c.lost)
	}
	for _, e := range events {
		if e.Kv.ModRevision <= known {
			continue
		}
		s.revision = e.Kv.ModRevision
		ch := change{string(e.Kv.Key), s.revision, e.Type == mvccpb.DELETE}
		s.changes = append(s.changes, ch)
		if ch.deleted {
			c.keyDeleted(ch.key)
		} else {
			c.keyWritten(e.Kv)
		}
		for _, g := range c.gaps {
			g.add(ch)
		}
	}
	s.changes = s.changes[max(0, len(s.changes)-maxChanges):]
}

// from returns the changes from a revision on.
func (s *store) from(revision int64) []change {
	i, _ := slices.BinarySearchFunc(s.changes, revision, func(c change, r int64) int { return cmp.Compare(c.revision, r) })
	return s.changes[i:]
}

func (s *store) addRead(keys keyRange, r read) {
	if len(s.reads) == maxTracked { // From here on, all keys count as read up to now.
		all := r
		for _, other := range s.reads {
			all = all.merge(other)
		}
		s.reads = map[keyRange]read{{}: all}
	}
	s.reads[keys] = s.reads[keys].merge(r)
}

// lastRead merges the reads that cover the keys.
func (s *store) lastRead(keys keyRange) (last read) {
	for other, r := range s.reads {
		if other.covers(keys) {
			last = last.merge(r)
		}
	}
	return last
}

// readSince reports whether any of the keys was read after a time.
func (s *store) readSince(keys keyRange, t time.Duration) bool {
	for other, r := range s.reads {
		if r.at > t && other.overlaps(keys) {
			return true
		}
	}
	return false
}
