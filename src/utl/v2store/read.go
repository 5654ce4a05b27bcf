package v2store

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/v2layout"
	"quoin.dev/storage/v2request"
	"quoin.dev/storage/wal"
)

// Read calls do for each file and directory in a member's v2 store. It does not modify snapDir or walDir.
func Read(snapDir, walDir string, do func(v2layout.Exported) error) error {
	t, err := restore(snapDir, walDir)
	if err != nil {
		return err
	}
	return t.walk(func(path string, n *node) error {
		e := v2layout.Exported{Path: path, Dir: n.Children != nil, Value: n.Value}
		if !n.ExpireTime.IsZero() {
			e.Expiration = &n.ExpireTime
		}
		for name := range n.Children {
			e.InOrder = max(e.InOrder, v2layout.Number(name))
		}
		return do(e)
	})
}

// restore loads the newest snapshot that matches the WAL and replays the entries after it.
func restore(snapDir, walDir string) (*tree, error) {
	files, err := filepath.Glob(filepath.Join(snapDir, "*.snap"))
	if err != nil {
		return nil, err
	}
	slices.Sort(files)
	var problems error
	for _, file := range slices.Backward(files) {
		s, err := snap.ReadFile(vfs.OS(), file)
		if err == nil {
			var t *tree
			if t, err = newTree(s.GetData()); err == nil {
				if err = t.replay(walDir, wal.Mark{Index: s.GetMetadata().GetIndex(), Term: s.GetMetadata().GetTerm()}); err == nil {
					return t, nil
				}
			}
		}
		problems = errors.Join(problems, fmt.Errorf("%s: %w", file, err))
	}
	if problems != nil { // with snapshots present, the WAL may no longer start at the first entry
		return nil, problems
	}
	t, err := newTree(nil)
	if err != nil {
		return nil, err
	}
	return t, t.replay(walDir, wal.Mark{})
}

// replay applies the committed requests of the log that follow a snapshot.
func (t *tree) replay(walDir string, from wal.Mark) error {
	log, err := wal.Read(walDir, from, wal.Options{})
	if err != nil {
		return err
	}
	for _, e := range log.Entries {
		if e.GetIndex() > log.HardState.GetCommit() {
			break
		}
		if e.GetType() != raftpb.EntryNormal {
			t.CurrentIndex++ // a membership change also wrote to the v2 store; only the index matters here
			continue
		}
		if r, err := v2request.Parse(e.GetData()); err == nil { // the other entries are v3 requests
			t.apply(r)
		}
	}
	return nil
}
