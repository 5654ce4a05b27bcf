package wal

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/storage/raftwire"
)

// Contents is what a log holds from a mark on.
type Contents struct {
	Metadata  []byte
	HardState *raftpb.HardState // the last one; empty when there is none
	Entries   []*raftpb.Entry   // consecutive indexes starting at From.Index+1
}

// Read returns the contents from a mark on and changes nothing. A torn tail is left out.
func Read(dir string, from Mark, o Options) (*Contents, error) {
	o = o.withDefaults()
	var c *Contents
	synced := readSynced(dir, o.FS)
	err := withSegments(dir, o.FS, from, func(segments []segment) (err error) {
		c, _, err = replay(newScanner(o.FS, segments, synced), from, o)
		return err
	})
	return c, err
}

// tail says where the valid records of the newest segment end.
type tail struct {
	offset int64
	crc    uint32
	state  hardState
	last   uint64 // index of the last entry
	marks  []Mark // all that were read
	torn   *tornError
	noHead bool // the segment's header records are incomplete, so the whole segment must be rewritten
}

// replay reads all records and closes the scanner.
func replay(s *scanner, from Mark, o Options) (c *Contents, t tail, err error) {
	defer func() { err = errors.Join(err, s.close()) }()
	l := logBuilder{from: from}
	for {
		typ, data, err := s.next()
		if errors.Is(err, io.EOF) || errors.As(err, &t.torn) {
			break
		}
		if err != nil {
			return nil, tail{}, err
		}
		if err := l.add(typ, data); err != nil {
			return nil, tail{}, s.damage("%v", err)
		}
	}
	if t.torn != nil {
		rareTornRecord.Reach()
		o.Logger.Warn("the WAL ends in a partially written record; ignoring it",
			zap.String("path", t.torn.path), zap.Int64("offset", t.torn.offset), zap.String("reason", t.torn.reason))
	}
	if !s.hasMeta {
		return nil, tail{}, s.damage("the WAL ends before its metadata record")
	}
	if err := l.finish(s); err != nil {
		return nil, tail{}, err
	}
	t.offset, t.crc, t.state, t.last, t.marks = s.offset, s.crc, l.state, l.lastIndex(), l.marks
	if t.noHead = s.records < headRecords; t.noHead {
		t.offset = 0
	}
	c = &Contents{Metadata: s.meta, HardState: &raftpb.HardState{}, Entries: l.entries}
	if l.hasState {
		c.HardState = l.state.message()
	}
	return c, t, nil
}

// logBuilder reassembles the raft log. An entry replaces any earlier entries at or after its index.
type logBuilder struct {
	from     Mark
	found    bool   // the record of from was read
	fromTerm uint64 // term of the log at from.Index, or 0 if it has nothing there
	// received holds the records of snapshots from the leader that are later than from, and whose entry the log does not have.
	// Such a snapshot replaces the log only if a hard state commits it. After a crash before that, the old log continues.
	received []Mark
	marks    []Mark

	entries  []*raftpb.Entry
	slab     raftwire.EntrySlab
	skipped  raftpb.Entry // reused for entries up to from
	arena    arena
	state    hardState
	hasState bool
}

func (l *logBuilder) lastIndex() uint64 { return l.from.Index + uint64(len(l.entries)) }

func (l *logBuilder) add(typ recordType, data []byte) error {
	switch typ {
	case typeEntry:
		return l.addEntry(data)
	case typeState:
		return l.addState(data)
	case typeSnapshot:
		return l.addMark(data)
	}
	return fmt.Errorf("unexpected record of type %d", typ)
}

func (l *logBuilder) addState(data []byte) error {
	hs, err := parseHardState(data)
	if err != nil {
		return err
	}
	if l.hasState && hs.term < l.state.term {
		return fmt.Errorf("the term decreases from %d to %d", l.state.term, hs.term)
	}
	l.state, l.hasState = hs, true
	return nil
}

// decode decodes an entry. Most of the first segment usually precedes the mark, and takes no room in the slab.
func (l *logBuilder) decode(data []byte) (*raftpb.Entry, error) {
	if len(l.entries) == 0 {
		if err := raftwire.UnmarshalEntry(data, &l.skipped); err != nil || l.skipped.GetIndex() <= l.from.Index {
			return &l.skipped, err
		}
	}
	return l.slab.Decode(data, 1<<10)
}

func (l *logBuilder) addEntry(data []byte) error {
	e, err := l.decode(data)
	if err != nil {
		return err
	}
	if err := checkEntry(e); err != nil {
		return err
	}
	index, term := e.GetIndex(), e.GetTerm()
	if index <= l.from.Index {
		e.Data = nil // it points into the read buffer, which the slab would keep alive
		l.fromTerm = 0
		if index == l.from.Index {
			l.fromTerm = term
		}
		clear(l.entries)
		l.entries = l.entries[:0]
		return nil
	}
	if replaced := l.replacedAt(); replaced > 0 && index > replaced {
		return fmt.Errorf("entry %d follows a snapshot from the leader at index %d, which replaced the raft log; "+
			"the WAL cannot be read from index %d",
			index, replaced, l.from.Index)
	}
	if l.isOrphan(index, term) {
		return nil
	}
	if index > l.lastIndex()+1 {
		return fmt.Errorf("entry %d follows entry %d", index, l.lastIndex())
	}
	keep := index - l.from.Index - 1
	previous := l.fromTerm
	if keep > 0 {
		previous = l.entries[keep-1].GetTerm()
	}
	if term < previous {
		return fmt.Errorf("entry %d has term %d, but the previous entry has term %d", index, term, previous)
	}
	clear(l.entries[keep:])
	e.Data = l.arena.clone(e.Data)
	l.entries = append(l.entries[:keep], e)
	l.received = slices.DeleteFunc(l.received, func(m Mark) bool { return m.Index == index && m.Term == term })
	return nil
}

// replacedAt returns the index of a committed snapshot that the entries do not lead to, or 0.
func (l *logBuilder) replacedAt() uint64 {
	for _, m := range l.received {
		if m.Index <= l.state.commit {
			return m.Index
		}
	}
	return 0
}

// isOrphan reports whether an entry continues a received snapshot that is not committed. Such entries are written before the hard
// state and synced with it, so they were never acknowledged.
func (l *logBuilder) isOrphan(index, term uint64) bool {
	return slices.ContainsFunc(l.received, func(m Mark) bool { return index > m.Index && term >= m.Term })
}

// checkEntry rejects entries that a member never writes. This is needed because the checksum does not cover the record type: a hard
// state of term 1 or 2 reads as a configuration change without data. Raft writes one only to leave a joint configuration, which
// neither quoin nor etcd uses.
func checkEntry(e *raftpb.Entry) error {
	switch {
	case e.GetIndex() == 0 || e.GetTerm() == 0:
		return fmt.Errorf("an entry has index %d and term %d", e.GetIndex(), e.GetTerm())
	case e.GetType() < raftpb.EntryNormal || e.GetType() > raftpb.EntryConfChangeV2:
		return fmt.Errorf("entry %d has type %d", e.GetIndex(), e.GetType())
	case e.GetType() != raftpb.EntryNormal && len(e.GetData()) == 0:
		return fmt.Errorf("entry %d is a configuration change without data", e.GetIndex())
	}
	return nil
}

// addMark handles a snapshot record and looks for the mark to read from. If the log has a different entry or none at a mark's
// index, the mark belongs to a snapshot from the leader. Raft discarded its log when it restored that snapshot, so earlier
// entries after the index are invalid.
func (l *logBuilder) addMark(data []byte) error {
	m, err := parseMark(data)
	if err != nil {
		return err
	}
	l.marks = append(l.marks, m)
	switch {
	case m.Index < l.from.Index:
	case m.Index == l.from.Index:
		if m.Term != l.from.Term {
			return fmt.Errorf("the snapshot record at index %d has term %d, but the snapshot has term %d", m.Index, m.Term, l.from.Term)
		}
		l.found = true
		if l.fromTerm != m.Term {
			l.fromTerm = m.Term
			clear(l.entries)
			l.entries = l.entries[:0]
		}
	case m.Index > l.lastIndex() || l.entries[m.Index-l.from.Index-1].GetTerm() != m.Term:
		l.received = append(l.received, m)
	}
	return nil
}

// finish runs the checks that need the whole log.
func (l *logBuilder) finish(s *scanner) error {
	switch {
	case !l.found:
		return missing(ErrMarkNotFound, s.segments[0].path, "index %d, term %d, in this or later segments", l.from.Index, l.from.Term)
	case l.state.commit < l.from.Index:
		return missing(ErrMarkNotFound, s.path(), "index %d is not committed; the commit index in the WAL is %d", l.from.Index, l.state.commit)
	case l.replacedAt() > 0:
		return s.damage("a snapshot from the leader at index %d replaced the raft log; the WAL cannot be read from index %d",
			l.replacedAt(), l.from.Index)
	case l.state.commit > l.lastIndex():
		return s.damage("entries up to index %d are committed, but the WAL ends with entry %d", l.state.commit, l.lastIndex())
	}
	return nil
}

// arena hands out small pieces of larger blocks, since a log has very many small entries.
type arena struct{ free []byte }

const (
	arenaBytes    = 64 << 10
	arenaPieceMax = arenaBytes / 16
)

func (a *arena) clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	if len(b) > arenaPieceMax {
		return append(make([]byte, 0, len(b)), b...)
	}
	if len(a.free) < len(b) {
		a.free = make([]byte, arenaBytes)
	}
	out := a.free[:len(b):len(b)]
	a.free = a.free[len(b):]
	copy(out, b)
	return out
}
