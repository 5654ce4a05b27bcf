package store_test

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/store/storetest"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/apply"
)

// Requests keep arriving until the member has stopped, and must not reach the database that Replace has closed.
func TestNothingIsReadAfterAFailedReplace(t *testing.T) {
	w := NewWithT(t)
	s := storetest.Open(t)
	snaps, err := snap.Open(s.Config.SnapDir(), snap.Options{})
	w.Expect(err).NotTo(HaveOccurred())
	received, err := backend.Open(backend.Options{Path: snap.ReceivedPath(snaps.Path(), 5)})
	w.Expect(err).NotTo(HaveOccurred())
	schema.PutStorageVersion(received, "9.0.0")
	received.Commit(backend.Applied{Index: 5, Term: 1})
	w.Expect(received.Close()).To(Succeed())

	w.Expect(s.Replace(snaps, &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(5))}}, nil)).To(MatchError(schema.ErrNewerVersion))
	w.Expect(s.View(func(*apply.State) error { return nil })).To(MatchError(errs.ErrStopped))
	w.Expect(s.StorageVersion()).To(BeEmpty())
}
