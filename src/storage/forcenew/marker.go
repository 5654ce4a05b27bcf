package forcenew

import (
	"encoding/json"
	"errors"
	"io/fs"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/layout"
	"quoin.dev/storage/wal"
)

// An offline recovery leaves a marker in the member's directory. The start that finds it forgets what the member knew about its old
// peers, as a start with --force-new-cluster does.
//
// The marker counts only while the log ends where the recovery has left it. A member's first election appends an entry. So a marker
// cannot force a second cluster, even if etcd, which does not delete it, has run on the directory in between.
type marker struct {
	// First is 0 if Last is a snapshot. Releases up to 0.6.0 appended the entries from First to Last instead.
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Term  uint64 `json:"term"`
}

// Mark records in a member directory that its log is about to restart from p.Snapshot.
func (p *Plan) Mark(fsys vfs.FS, memberDir string) error {
	data, err := json.Marshal(marker{Last: p.Snapshot.Index, Term: p.Snapshot.Term})
	if err != nil {
		return err
	}
	return layout.Recovered.Write(fsys, memberDir, append(data, '\n'))
}

// Marked reports whether a log ends where a recovery has left it. It deletes a marker that no longer applies.
func Marked(fsys vfs.FS, memberDir string, log *wal.Contents) (bool, error) {
	data, err := layout.Recovered.Read(fsys, memberDir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	var m marker
	if json.Unmarshal(data, &m) == nil && m.covers(log) {
		return true, nil
	}
	return false, layout.Recovered.Remove(fsys, memberDir)
}

// Abandoned returns the snapshot of a recovery that was interrupted before it restarted the log, which still begins at from. Call it
// before Marked.
func Abandoned(fsys vfs.FS, memberDir string, from wal.Mark) (_ wal.Mark, found bool) {
	data, err := layout.Recovered.Read(fsys, memberDir) // Marked reports an error
	var m marker
	if err != nil || json.Unmarshal(data, &m) != nil || m.First != 0 || m.Last <= from.Index {
		return wal.Mark{}, false
	}
	return wal.Mark{Index: m.Last, Term: m.Term}, true
}

func (m marker) covers(log *wal.Contents) bool {
	if len(log.Entries) == 0 {
		return m.First == 0 && m.Last > 0 && log.HardState.GetCommit() == m.Last && log.HardState.GetTerm() == m.Term
	}
	e := log.Entries[len(log.Entries)-1]
	if m.First == 0 || e.GetTerm() != m.Term {
		return false
	}
	if m.First > m.Last { // only the commit index was raised
		return e.GetIndex() == m.Last
	}
	return m.First <= e.GetIndex() && e.GetIndex() <= m.Last && e.GetType() == raftpb.EntryConfChange
}
