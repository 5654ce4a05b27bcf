package salvage

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"slices"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// overlay fills the gaps of db from an older complete state.
func overlay(db, donor *state) (*state, error) {
	s := *db
	s.small, s.lost, s.trust = db.small.clone(), maps.Clone(db.lost), min(db.trust, donor.trust)
	borrowTables(&s, donor)
	upTo := min(donor.revision(), db.revision())
	if donor.placed && db.endsInGap() {
		upTo = donor.revision()
	}
	if db.compacted() > upTo {
		return &s, borrowRows(&s, db, donor)
	}
	// The donor has all rows up to its revision, and no compaction has touched the later ones.
	next := backend.Revision{Main: upTo + 1}
	s.gaps = nil
	for _, g := range db.gaps {
		if g.from.Less(next) {
			g.from = next
		}
		if g.from.Less(g.to) {
			s.gaps = append(s.gaps, g)
		}
	}
	s.rows = concat(donor, db, upTo)
	if db.last.Main <= upTo {
		s.last = backend.Revision{}
		if err := s.rows(func(r row) error { s.last = r.Revision; return nil }); err != nil {
			return nil, err
		}
	}
	// The member compacts the donor's rows again.
	mine, theirs := db.compaction(), donor.compaction()
	if scheduled := max(mine.Scheduled, mine.Finished, theirs.Scheduled); scheduled > 0 {
		schema.PutScheduledCompaction(s.small, scheduled)
		key, _ := schema.FinishedCompaction(0)
		s.small.Delete(backend.Meta, key)
	}
	return &s, nil
}

// concat returns the rows of low up to a revision, and those of high after it.
func concat(low, high *state, upTo int64) func(func(row) error) error {
	return func(fn func(row) error) error {
		err := low.rows(func(r row) error {
			if r.Main > upTo {
				return nil
			}
			return fn(r)
		})
		if err != nil {
			return err
		}
		return high.rows(func(r row) error {
			if r.Main <= upTo {
				return nil
			}
			return fn(r)
		})
	}
}

// borrowRows adds to s the donor's current rows that lie in the gaps of db. The gaps remain: db was compacted after the donor's
// revision, so a row may have been superseded by a deletion of which no trace is left.
func borrowRows(s, db, donor *state) error {
	current := map[string]backend.Revision{}
	err := donor.rows(func(r row) error {
		if delete(current, string(r.key)); !r.tombstone && len(r.key) > 0 && db.gaps.contain(r.Revision) {
			current[string(r.key)] = r.Revision
		}
		return nil
	})
	s.borrowed = map[backend.Revision]bool{}
	for _, r := range current {
		if s.borrowed[r] = true; s.last.Less(r) {
			s.last = r
		}
	}
	s.rows = func(fn func(row) error) error {
		return merge(db, donor, func(mine, theirs *row) error {
			if mine != nil {
				return fn(*mine)
			}
			if s.borrowed[theirs.Revision] {
				return fn(*theirs)
			}
			return nil
		})
	}
	return err
}

// borrowTables copies the donor's rows into the lost parts of the small buckets.
func borrowTables(s, donor *state) {
	s.flagLost = false
	revision := schema.AuthRevision(s.small)
	sameAuth := revision > 0 && revision == schema.AuthRevision(donor.small) && s.trust != backend.Suspect
	for bucket, lost := range s.lost {
		if bucket == backend.Meta || bucket == backend.Alarm {
			continue
		}
		for key, value := range donor.small[bucket] {
			_, has := s.small[bucket][key]
			if !has && slices.ContainsFunc(lost, func(in interval) bool { return in.contains([]byte(key)) }) {
				s.small.Put(bucket, []byte(key), value)
			}
		}
		if sameAuth && (bucket == backend.AuthUsers || bucket == backend.AuthRoles) {
			delete(s.lost, bucket) // every change of a user or a role raises the revision
		}
	}
}

// A comparison counts the rows that two states both have.
type comparison struct {
	equal, different int
	differing        int64 // the last revision that differs
	endsEqual        bool
}

func compare(a, b *state) (c comparison, err error) {
	err = merge(a, b, func(x, y *row) error {
		if x == nil || y == nil {
			return nil
		}
		if c.endsEqual = sameRow(x, y); c.endsEqual {
			c.equal++
		} else {
			c.different, c.differing = c.different+1, x.Main
		}
		return nil
	})
	return c, err
}

func sameRow(a, b *row) bool { return a.tombstone == b.tombstone && bytes.Equal(a.value, b.value) }

// conflicts reports whether the differences mean another history rather than damage in db. Histories that fork differ to the end.
func (c comparison) conflicts(db *state) bool {
	return c.different > 0 && (db.trust == backend.Verified || c.different > c.equal || !c.endsEqual && c.different > maxDamagedTail)
}

// maxDamagedTail is how many wrong rows, including the last one, can pass for damage.
const maxDamagedTail = 2

// merge calls fn for each revision of a or b in order. A state that lacks the revision has a nil row.
func merge(a, b *state, fn func(a, b *row) error) error {
	var failed error
	next, stop := iter.Pull(func(yield func(row) bool) {
		failed = b.rows(func(r row) error {
			if !yield(r) {
				return errDone
			}
			return nil
		})
	})
	defer stop()
	y, more := next()
	drain := func(before backend.Revision) error {
		for ; more && y.Less(before); y, more = next() {
			if err := fn(nil, &y); err != nil {
				return err
			}
		}
		return failed
	}
	err := a.rows(func(x row) error {
		if err := drain(x.Revision); err != nil {
			return err
		}
		if !more || y.Revision != x.Revision {
			return fn(&x, nil)
		}
		err := fn(&x, &y)
		y, more = next()
		return cmp.Or(err, failed)
	})
	if err != nil {
		return err
	}
	return drain(unknownEnd)
}
