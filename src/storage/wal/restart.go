package wal

import "fmt"

// Restart continues the log from a committed snapshot that lies beyond its end, in a later term. It makes all earlier segments Obsolete.
//
// After a crash, the log has both the mark and its commit index, or neither. AppendSnapshot may leave the mark alone, which counts once
// the log has grown that far. That is right only for a snapshot of the same history. Errors are those of Cut.
func (w *WAL) Restart(m Mark) error {
	if m.ConfState == nil {
		return errNoConfState
	}
	data, err := m.marshal()
	if err != nil {
		return fmt.Errorf("wal: encode snapshot record: %w", err)
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	if m.Index <= w.last || m.Term <= w.state.term {
		return fmt.Errorf("wal: a snapshot at index %d and term %d cannot follow index %d and term %d", m.Index, m.Term, w.last, w.state.term)
	}
	if err := w.sync(); err != nil {
		return err
	}
	next := w.spare.take()
	if next.noSpace {
		return fmt.Errorf("%w: %w", ErrNoSpace, next.err)
	}
	w.state = hardState{term: m.Term, commit: m.Index}
	w.last = m.Index - 1 // names the segment, so that reading from the mark needs no earlier one
	err = w.cut(next, func(enc *encoder) {
		w.head(enc)
		enc.record(typeSnapshot, data)
	})
	if err != nil {
		return w.fail(err)
	}
	w.last, w.marked = m.Index, markPlace{m.Index, w.seq}
	w.noteSynced()
	return nil
}
