package member

import (
	"context"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
)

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
	index, began := m.Store.Applied.Load(), time.Now()
	for m.Node.Synced() < index || m.Store.FlushOverdueFor(time.Now()) >= m.Config.Raft.ElectionTimeout {
		waited := time.Since(began)
		if waited >= m.Config.RequestTimeout() {
			return errs.ErrTimeout
		}
		select {
		case <-time.After(min(time.Millisecond+waited/8, m.Config.Raft.HeartbeatInterval)):
		case <-ctx.Done():
			return ctx.Err()
		case <-m.stopper.Done():
			return errs.ErrStopped
		}
	}
	return nil
}

// Alarms lists the active alarms.
func (m *Member) Alarms() []*pb.AlarmMember { return m.Store.Alarms(pb.AlarmType_NONE) }
