package stopped

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// HasLog is like wal.Exists, but does not mistake an unreadable directory, or one with misnamed segments, for an empty one.
func HasLog(dir string, fsys vfs.FS) (bool, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("wal: read the WAL directory: %w", err)
	}
	return slices.ContainsFunc(layout.ForeignEntries(entries), func(name string) bool { return filepath.Ext(name) == ".wal" }), nil
}

// readSegments reads the log from the newest mark that has a .snap file. If the log no longer reaches back that far, it uses the
// newest mark without its file.
func (f *Files) readSegments() (err error) {
	f.SnapshotLost, f.Preview = false, nil
	if f.Marks, err = wal.Marks(f.WALDir, f.WALOptions()); err != nil {
		return err
	}
	slices.SortStableFunc(f.Marks, func(a, b wal.Mark) int { return cmp.Compare(a.Index, b.Index) })
	// A restore ends its log with a mark. The entries before it do not contain the restored keys.
	f.Marks = f.Marks[max(slices.IndexFunc(f.Marks, IsRestoreMark), 0):]
	if len(f.Marks) == 0 {
		return f.readFrom(wal.Mark{})
	}
	newest := f.Marks[len(f.Marks)-1]
	for _, m := range slices.Backward(f.Marks) {
		if ok, err := f.HasSnapshotFile(m); err != nil {
			return err
		} else if !ok {
			continue
		}
		if err := f.readFrom(m); err == nil || m.Index == newest.Index {
			return err
		}
		break
	}
	if newest.ConfState == nil { // only the whole log can tell the members
		return f.readFrom(wal.Mark{})
	}
	f.SnapshotLost = true
	return f.readFrom(newest)
}

// IsRestoreMark reports whether a restore has written a mark. No member takes a snapshot before the first election.
func IsRestoreMark(m wal.Mark) bool { return m.Term == membership.BootstrapTerm }

func (f *Files) readFrom(m wal.Mark) (err error) {
	f.From, f.Dropped = m, false
	if m.ConfState == nil && m.Index > 0 { // etcd before 3.5 has it only in the file
		f.From.ConfState = f.SnapshotFile().GetMetadata().GetConfState()
	}
	f.Log, err = wal.Read(f.WALDir, m, f.WALOptions())
	return err
}

// HasSnapshotFile reports whether a mark has an intact .snap file.
func (f *Files) HasSnapshotFile(m wal.Mark) (bool, error) {
	if m.Index == 0 {
		return true, nil // the empty state needs none
	}
	snapshot, err := snap.ReadFile(f.FS, snap.FilePath(f.SnapDir, m))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, snap.ErrDamaged) {
		return false, nil
	}
	return snapshot.GetMetadata().GetIndex() == m.Index && snapshot.GetMetadata().GetTerm() == m.Term, err
}

// SnapshotFile returns the snapshot that the log starts at, or nil.
func (f *Files) SnapshotFile() *raftpb.Snapshot {
	snapshot, _ := snap.ReadFile(f.FS, snap.FilePath(f.SnapDir, f.From))
	return snapshot
}

// DropRequests frees the data of all entries but the membership changes, unless opening the WAL will use Preview.
func (f *Files) DropRequests() {
	if f.Log == nil || f.Preview != nil {
		return
	}
	f.Dropped = true
	for _, e := range f.Log.Entries {
		if e.GetType() == raftpb.EntryNormal {
			e.Data = nil
		}
	}
}

// RestoreRequests undoes DropRequests, by reading the log again.
func (f *Files) RestoreRequests() {
	if f.Dropped && f.Log != nil {
		f.LogErr = f.readFrom(f.From)
	}
}

// Identity returns the IDs of the member and its cluster. The log must have been read.
func (f *Files) Identity() (member, cluster uint64, err error) {
	var ids pb.Metadata
	if err := ids.UnmarshalVT(f.Log.Metadata); err != nil {
		return 0, 0, fmt.Errorf("cannot decode the member and cluster IDs in the WAL %s: %w", f.WALDir, err)
	}
	return ids.GetNodeID(), ids.GetClusterID(), nil
}

// LastIndex returns the index at which the log ends.
func (f *Files) LastIndex() uint64 { return f.From.Index + uint64(len(f.Log.Entries)) }

// LastTerm returns the term at LastIndex.
func (f *Files) LastTerm() uint64 {
	if n := len(f.Log.Entries); n > 0 {
		return f.Log.Entries[n-1].GetTerm()
	}
	return f.From.Term
}
