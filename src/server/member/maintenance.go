package member

import (
	"context"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/storage/mvcc"
)

// Database is a copy of the database for a client, with its storage Version. It must be closed.
type Database = snapshotter.Database

// OpenDatabase returns a copy of everything that is applied. Errors: snapshotter.ErrNoData, errs.ErrRejoining, errs.ErrDiffers,
// errs.ErrUnconfirmed, errs.ErrDamaged, errs.ErrStopped.
func (m *Member) OpenDatabase() (*Database, error) { return m.snapshots.OpenDatabase() }

// Defragment returns free pages to the file system while the member serves. The work continues after ctx ends, because operators
// often call it with a short deadline. Errors: errs.ErrStopped, and those of ctx and of the disk.
func (m *Member) Defragment(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- m.space.Defragment() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// AwaitDisk waits until the WAL has synced everything that is applied, and the database has no stalled flush. It polls, so a caller
// that gives up leaves nothing behind. Errors: errs.ErrTimeout, errs.ErrStopped and that of ctx.
func (m *Member) AwaitDisk(ctx context.Context) error {
	index, began := m.store.Applied.Load(), time.Now()
	for m.node.Synced() < index || m.store.FlushOverdueFor(time.Now()) >= m.ElectionTimeout() {
		waited := time.Since(began)
		if waited >= m.RequestTimeout() {
			return errs.ErrTimeout
		}
		select {
		case <-time.After(min(time.Millisecond+waited/8, m.cfg.Raft.HeartbeatInterval)):
		case <-ctx.Done():
			return ctx.Err()
		case <-m.stopper.Done():
			return errs.ErrStopped
		}
	}
	return nil
}

// Hash returns the checksum of the whole database, and its revision.
func (m *Member) Hash() (hash uint32, revision int64, err error) { return m.store.Hash() }

// HashKV hashes the keys up to a revision; 0 means the current one. Errors: mvcc.ErrCompacted, mvcc.ErrFutureRevision, errs.ErrStopped.
func (m *Member) HashKV(revision int64) (mvcc.HashKV, error) { return m.store.HashKV(revision) }

// Alarms lists the active alarms.
func (m *Member) Alarms() []*pb.AlarmMember { return m.store.Alarms(pb.AlarmType_NONE) }

// appendNoOp commits an entry that changes nothing. It lists the alarms, which etcd members apply too.
func (m *Member) appendNoOp(ctx context.Context) error {
	_, err := m.Propose(ctx, &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_GET}})
	return err
}
