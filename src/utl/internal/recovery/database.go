package recovery

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/restore"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/utl/internal/offline"
)

// buildDatabase writes the recovered database to path, and returns the members in the form of a raft snapshot.
func (r *Recovery) buildDatabase(ctx context.Context, files vfs.FS, path string) (image []byte, err error) {
	s := r.chosen
	progress, done := r.options.Progress("writing the new database", s.lock.Size()), int64(0)
	err = copyFile(ctx, files, s.files.DB.Path, path, func(n int64) {
		done += n
		progress(done)
	})
	if err != nil {
		return nil, err
	}
	b, err := backend.Open(backend.Options{Path: path, PendingBytes: offline.PendingBytes})
	if err != nil {
		return nil, err
	}
	m, err := offline.New(b, false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	for _, e := range s.plan.Log.Entries[s.files.DB.Index-s.from.Index:] {
		if ctx.Err() != nil {
			return nil, errInterrupted
		}
		if err := m.ApplyEntry(e, nil); err != nil {
			return nil, err
		}
	}
	r.Report.Revision, r.Report.SkippedChecks = m.KV.Revision(), m.SkippedChecks
	r.Report.StartRevision = r.Report.Revision + restore.DefaultBump
	restore.Bump(b, r.Report.StartRevision)
	start := s.plan.Snapshot
	b.CommitNewLog(backend.Applied{Index: start.Index, Term: start.Term, ConfState: start.ConfState})
	return m.Members.EncodeV2Store(), nil
}

// checkV2 rejects a member of etcd 3.5 or older whose v2 store is in use. That is not in the database, so the recovery would discard it.
func (s *survivor) checkV2() error {
	if !s.files.DB.Unsealed {
		return nil
	}
	store, _ := legacy.ReplayV2(s.files.SnapshotFile().GetData(), s.files.Log.Entries) // an image that is not a v2 store is empty
	if len(store.Keys) == 0 && !store.AuthEnabled {
		return nil
	}
	return fmt.Errorf("the member in %s has v2 API keys or v2 authentication, which this command cannot keep; "+
		"copy the directory, and start etcd on it once with --force-new-cluster", s.dir.Data)
}
