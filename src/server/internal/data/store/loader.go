package store

import (
	"sync/atomic"

	"quoin.dev/pkg/meter"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// A Loader verifies and indexes database files. It keeps the result for the latest database from a peer, so that the Store which
// installs that file need not read it again. It is safe for concurrent use.
type Loader struct {
	// Tasks shows the progress of a pass. It may be nil.
	Tasks *meter.Tasks

	turn chan struct{} // held during a pass, since each takes the memory of an index
	kept atomic.Pointer[mvcc.Loaded]
}

// NewLoader returns an empty Loader.
func NewLoader() *Loader { return &Loader{turn: make(chan struct{}, 1)} }

// Verify checks every page and key row of a database from a peer, and returns its position. Errors: those of mvcc.Load.
func (l *Loader) Verify(path string) (backend.Applied, error) {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	l.kept.Store(nil)
	loaded, err := mvcc.Load(path, l.Tasks)
	if err != nil {
		return backend.Applied{}, err
	}
	l.kept.Store(loaded)
	return loaded.File.Applied, nil
}

// take hands over what Verify has kept of a file, or else loads it.
func (l *Loader) take(path string) (*mvcc.Loaded, error) {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	if kept := l.kept.Swap(nil); kept != nil && kept.File.Describes(path) {
		return kept, nil
	}
	return mvcc.Load(path, l.Tasks)
}

// release frees the index of a database that the member has caught up with. Raft ignores such a snapshot without notice.
func (l *Loader) release(applied uint64) {
	if kept := l.kept.Load(); kept != nil && kept.File.Applied.Index <= applied {
		l.kept.CompareAndSwap(kept, nil)
	}
}
