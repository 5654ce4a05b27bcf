package fence

import (
	"errors"
	"fmt"
	"math"
	"time"

	"go.etcd.io/raft/v3"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/lineage"
)

// Data describes the data directory that was just opened.
type Data struct {
	MemberID, ClusterID uint64
	FS                  vfs.FS
	WALDir              string
	Volumes             lineage.Volumes
	// Position is wal.WAL.Position.
	Position func() uint64
	Log      *raft.MemoryStorage
	// Applied is the consistent index of the database.
	Applied uint64
	// Bootstraps means that raft is about to write the entries that add the initial members.
	Bootstraps bool
	// Forced means that this start has forced a new cluster.
	Forced bool
	// Origin fingerprints the database. It is called only before the first leader, when the database is as it was restored.
	Origin func() (lineage.Origin, error)
}

// Open records a new run in the data directory. The caller must set Deps before it uses the Fence in any other way.
func Open(o Options, data Data) (*Fence, error) {
	file, stored, err := lineage.OpenFile(data.FS, data.WALDir)
	if err != nil {
		return nil, fmt.Errorf("member: read the identity of the data directory: %w", err)
	}
	state, err := data.state(stored)
	if err == nil {
		state.Directory.Volumes = data.Volumes
		err = file.Save(*state)
	}
	if err != nil {
		return nil, fmt.Errorf("member: save the identity of the data directory: %w", errors.Join(err, file.Close()))
	}
	return newFence(o, data, state, file), nil
}

func newFence(o Options, data Data, state *lineage.State, file *lineage.File) *Fence {
	hardState, _, _ := data.Log.InitialState() // in memory: it cannot fail
	f := &Fence{
		options: o, id: data.MemberID, clusterID: data.ClusterID, process: state.Directory.Process(), position: data.Position, started: time.Now(),
		wake: make(chan struct{}, 1), sighted: make(chan struct{}, 1), elected: make(chan struct{}),
		saving: make(chan struct{}, 1), file: file,
		state: *state, term: hardState.GetTerm(), peers: map[uint64]*peer{}, changed: make(chan struct{}),
	}
	if state.Rejoining {
		f.lost = o.Forgot
	}
	if state.History.Elected() {
		close(f.elected)
	}
	return f
}

// Close closes the files. Run must have returned.
func (f *Fence) Close() {
	f.saving <- struct{}{} // wait for a request that is still being served
	defer func() { <-f.saving }()
	_ = f.file.Close() // everything that matters is synced
	f.file = nil
}

// state continues the stored state if it describes this log. Otherwise the directory is new, or etcd or a restore has written it.
func (d Data) state(stored *lineage.State) (*lineage.State, error) {
	s := &lineage.State{
		MemberID: d.MemberID, ClusterID: d.ClusterID, Directory: lineage.NewDirectory(d.Position()), Peers: map[uint64]lineage.Directory{},
	}
	if err := d.readLog(&s.History); err != nil {
		return nil, err
	}
	if s.Tracked = !s.History.Elected(); s.Tracked {
		origin, err := d.Origin()
		if err != nil {
			return nil, err
		}
		// A member that joins gets the cluster's origin with its log.
		if s.Restored = origin != lineage.Empty; s.Restored || d.Bootstraps || s.History.Last() > 0 {
			s.History.Origin = origin
		}
	}
	if stored == nil || stored.MemberID != s.MemberID || stored.ClusterID != s.ClusterID ||
		s.Restored && (!stored.JustRestored() || stored.History.Origin != s.History.Origin) {
		return s, nil
	}
	stored.PinPeers()
	stored.Directory = stored.Directory.Restarted(d.Position())
	if !s.History.Elected() {
		stored.History, stored.Restored = s.History, s.Restored
	} else if err := d.readLog(&stored.History); err != nil {
		return nil, err
	}
	if d.Forced {
		// The operator has declared this directory the truth, whatever it has forgotten.
		stored.Directory, stored.Rejoining, stored.Standing = stored.Directory.Renewed(0), false, lineage.Standing{}
		stored.VotedUpTo, stored.Witnessed, stored.Directory.Resumed, stored.Conflict = 0, 0, lineage.Resume{}, ""
		clear(stored.Peers)
	}
	return stored, nil
}

// readLog replaces the part of a history that the log still has.
func (d Data) readLog(h *lineage.History) error {
	first, _ := d.Log.FirstIndex() // in memory: these cannot fail
	last, _ := d.Log.LastIndex()
	hardState, _, _ := d.Log.InitialState()
	if term, _ := d.Log.Term(first - 1); first > 1 {
		h.Restore(term, first-1)
	}
	if last >= first {
		entries, err := d.Log.Entries(first, last+1, math.MaxUint64)
		if err != nil {
			return fmt.Errorf("member: read the raft log: %w", err)
		}
		h.Append(entries)
	}
	h.Commit = min(last, max(first-1, hardState.GetCommit(), d.Applied))
	return nil
}
