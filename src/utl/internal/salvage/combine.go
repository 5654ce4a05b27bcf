package salvage

import (
	"errors"
	"fmt"

	"quoin.dev/storage/backend"
)

// bestState returns the state to which the rest of the WAL is applied.
func (j *job) bestState() (*state, error) {
	db, previous, err := j.readDatabase()
	if err != nil {
		return nil, err
	}
	snapshot, err := j.readSnapshot(db)
	if err != nil {
		return nil, err
	}
	if db != nil {
		if err := j.checkLog(db); err != nil {
			return nil, err
		}
		if db.complete() && db.placed && j.log.reach(db.index) == max(db.index, j.log.reached) && !j.canImprove(db, snapshot) {
			return j.use(db), nil
		}
	}
	donor, err := j.chooseDonor(db, previous, snapshot)
	switch {
	case err != nil:
		return nil, err
	case db == nil && donor == nil && j.log.last() == 0:
		return nil, errors.New("neither the database nor the WAL has anything intact; pass a snapshot with --snapshot")
	case db == nil && donor == nil:
		return lostState(), nil
	case db == nil:
		return j.use(donor), nil
	case donor != nil:
		db, err = j.combine(db, donor, donor == snapshot)
	default:
		j.use(db)
	}
	if err != nil {
		return nil, err
	}
	return j.rewind(db)
}

// canImprove reports whether another source may be better than a database that seems complete.
func (j *job) canImprove(db, snapshot *state) bool {
	return db.trust != backend.Verified && j.startsEmpty() || snapshot != nil
}

func (j *job) startsEmpty() bool { return !j.log.startHidden && j.log.termAt(1) != 0 }

func (j *job) use(s *state) *state {
	switch {
	case s.bytes == 0 && s.index == 0:
	case s.placed:
		addf(&j.report.Sources, "%s, at revision %d and raft index %d", s.name, s.revision(), s.index)
	default:
		addf(&j.report.Sources, "%s, at revision %d", s.name, s.revision())
	}
	return s
}

// lostState returns a state of which nothing is known.
func lostState() *state {
	s := emptyState()
	s.placed, s.flagLost, s.gaps = false, true, gaps{{backend.Revision{Main: 2}, unknownEnd}}
	for _, bucket := range smallBuckets {
		s.lost[bucket] = []interval{{}}
	}
	return s
}

// checkLog rejects a WAL that cannot have produced the database. Without checksums, the database's position is the more likely fault.
func (j *job) checkLog(db *state) error {
	if !db.placed {
		return nil
	}
	reason := ""
	if term := j.log.termAt(db.index); term != 0 && db.term != 0 && term != db.term {
		reason = fmt.Sprintf("entry %d has term %d in the database and term %d in the WAL", db.index, db.term, term)
	} else if db.lost[backend.Members] == nil && !j.sharesMember(db, nil) {
		reason = "they have no member in common"
	} else if ok, err := j.endsLike(db); err != nil {
		return err
	} else if !ok {
		reason = "the last write in the database does not match the last one in the WAL"
	}
	if reason != "" && db.trust == backend.Verified {
		return mismatchedLog(j.WALDir, reason)
	}
	if reason != "" {
		addf(&j.report.Damage, "the database does not fit the WAL: %s", reason)
		db.placed, db.trust = false, backend.Suspect
	}
	return nil
}

func mismatchedLog(dir, reason string) error {
	return fmt.Errorf("the database and the WAL %s do not belong together: %s; pass the right WAL with --wal-dir, "+
		"or an empty directory to salvage the database alone", dir, reason)
}

// chooseDonor returns the complete state from which the WAL leads furthest, or nil. All arguments may be nil.
func (j *job) chooseDonor(db *state, previous func() (*state, error), snapshot *state) (best *state, err error) {
	consider := func(s *state) {
		if best == nil || j.log.reach(s.index) > j.log.reach(best.index) {
			best = s
		}
	}
	if j.startsEmpty() {
		consider(emptyState())
	}
	// Without checksums, the previous transaction would only hide the damage that it shares with the latest one.
	if previous != nil && !db.complete() && (best == nil || j.log.reach(0) < db.index) {
		s, err := previous()
		if err != nil {
			return nil, err
		}
		if s.complete() && s.placed && s.index <= db.index && s.trust >= db.trust {
			consider(s)
		}
	}
	if snapshot == nil {
		return best, nil
	}
	if best == nil || j.log.reach(best.index) < j.log.reached || j.log.endLost {
		if err := j.checkSnapshot(snapshot, db); err != nil {
			return nil, err
		}
		if snapshot.placed {
			consider(snapshot)
		} else if best == nil || db == nil || !db.placed || j.log.reach(best.index) < db.index {
			best = snapshot
		}
	}
	if best != snapshot {
		addf(&j.report.Notes, "The snapshot was not needed.")
	}
	return best, nil
}

// checkSnapshot compares a snapshot with the rows of db, which may be nil, and with the WAL.
func (j *job) checkSnapshot(snapshot, db *state) error {
	var c comparison
	if db != nil {
		var err error
		if c, err = compare(db, snapshot); err != nil {
			return err
		}
		if c.conflicts(db) {
			return foreign(snapshot, fmt.Sprintf("its revision %d differs from the database's", c.differing))
		}
	}
	fits, err := j.endsLike(snapshot)
	if err != nil {
		return err
	}
	snapshot.placed = snapshot.placed && fits
	if c.equal > 0 {
		return nil
	}
	at, err := j.locate(snapshot, unknownEnd.Main, false)
	switch {
	case err != nil:
		return err
	case at.index > 0:
		snapshot.placed = snapshot.placed && at.index <= snapshot.index // a backup may have more rows than its index says
		return nil
	case !fits:
		return foreign(snapshot, "its last write does not match the WAL")
	}
	addf(&j.report.Notes, "The snapshot shares no write with the database or the WAL, so nothing confirms that it is from this member's history.")
	return nil
}

// combine returns the best state that a database and a complete donor yield.
func (j *job) combine(db, donor *state, isSnapshot bool) (*state, error) {
	from := donor
	if donor.placed {
		upTo := j.log.reach(donor.index)
		if db.placed {
			upTo = min(upTo, db.index)
		}
		var err error
		if donor, err = j.advance(donor, upTo); err != nil {
			return nil, err
		}
	}
	c, err := compare(db, donor)
	switch {
	case err != nil:
		return nil, err
	case c.conflicts(db) && isSnapshot:
		return nil, foreign(from, fmt.Sprintf("with the WAL it yields another revision %d than the database has", c.differing))
	case c.conflicts(db):
		return nil, mismatchedLog(j.WALDir, fmt.Sprintf("they differ at revision %d", c.differing))
	case c.different > 0:
		addf(&j.report.Damage, "%d rows of the database are wrong, the last one at revision %d", c.different, c.differing)
		db.trust = backend.Suspect
	}
	if donor.placed && (db.placed && donor.index >= db.index || !db.placed && donor.index == j.log.reached && !j.log.endLost) {
		if db.complete() && donor.index == db.index && db.trust >= donor.trust {
			return j.use(db), nil
		}
		j.useReplayed(from, donor)
		return donor, nil
	}
	if donor.revision() > db.revision() && !(db.placed && !db.endsInGap() && donor.compacted() <= db.revision()) {
		j.useReplayed(from, donor)
		return donor, nil
	}
	if j.use(db); db.complete() {
		return db, nil
	}
	j.useReplayed(from, donor)
	return overlay(db, donor)
}

func (j *job) useReplayed(from, to *state) {
	if j.use(from); to.index > from.index {
		addf(&j.report.Sources, "WAL entries %d to %d", from.index+1, to.index)
	}
}
