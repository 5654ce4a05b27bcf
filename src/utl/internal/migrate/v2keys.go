package migrate

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/v2layout"
	"quoin.dev/storage/wal"
)

// This file reads the v2 API keys from the files of a stopped member of etcd 2.3 to 3.5.
//
// Those versions kept the keys in memory. A .snap file holds them as JSON, and the WAL holds the later requests. It
// recovers them as such a member does on startup: it loads the snapshot and then replays each request.

// ReadV2Keys calls do for each file and directory in a member's v2 store. It does not modify snapDir or walDir.
func ReadV2Keys(snapDir, walDir string, do func(v2layout.Exported) error) error {
	keys, err := restore(snapDir, walDir)
	for i := 0; i < len(keys) && err == nil; i++ {
		err = do(keys[i])
	}
	return err
}

// restore loads the newest snapshot that matches the WAL and replays the entries after it.
func restore(snapDir, walDir string) ([]v2layout.Exported, error) {
	files, err := filepath.Glob(filepath.Join(snapDir, "*.snap"))
	if err != nil {
		return nil, err
	}
	slices.Sort(files)
	var problems error
	for _, file := range slices.Backward(files) {
		s, err := snap.ReadFile(vfs.OS(), file)
		if err == nil {
			var keys []v2layout.Exported
			if keys, err = replay(walDir, s); err == nil {
				return keys, nil
			}
		}
		problems = errors.Join(problems, fmt.Errorf("%s: %w", file, err))
	}
	if problems != nil { // with snapshots present, the WAL may no longer start at the first entry
		return nil, problems
	}
	return replay(walDir, nil)
}

// replay applies the requests of the log that follow a snapshot, which may be nil.
func replay(walDir string, from *raftpb.Snapshot) ([]v2layout.Exported, error) {
	log, err := wal.Read(walDir, wal.Mark{Index: from.GetMetadata().GetIndex(), Term: from.GetMetadata().GetTerm()}, wal.Options{})
	if err != nil {
		return nil, err
	}
	return legacy.V2Keys(from.GetData(), log.Entries)
}
