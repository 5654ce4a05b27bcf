package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"
)

var (
	errShortDatabase        = errors.New("the database snapshot is shorter than its declared size")
	errBodyClosed           = errors.New("the snapshot request body is closed")
	errReceiverDisconnected = errors.New("the receiver disconnected before it responded")
)

// minLoadBytesPerSecond is how fast a receiver with a slow disk verifies and indexes a fragmented database.
const minLoadBytesPerSecond = 8 << 20

// SendSnapshot sends the snapshot message m and size bytes of its database in the background. It reports the result to
// Raft.ReportSnapshot, which a stopped transport may omit. It closes db exactly once, before the report. At most 16 snapshots are
// sent at a time; more fail immediately.
func (t *Transport) SendSnapshot(m *raftpb.Message, db io.ReadCloser, size int64) {
	to := m.GetTo()
	refuse := func(why string) {
		t.log.Warn("failed to start sending a snapshot", zap.String("remote-peer-id", formatID(to)), zap.String("reason", why))
		db.Close()
		t.observer.SendFailed(to)
		t.cfg.Raft.ReportSnapshot(to, false)
	}
	if _, _, ok := t.route(to); !ok {
		refuse("the member is unknown")
		return
	}
	select {
	case t.sending <- struct{}{}:
	default:
		refuse("too many snapshots are being sent")
		return
	}
	if !t.spawn(func() {
		defer func() { <-t.sending }()
		t.sendSnapshot(m, db, size)
	}) {
		<-t.sending
		db.Close()
	}
}

func (t *Transport) sendSnapshot(m *raftpb.Message, db io.ReadCloser, size int64) {
	to, started := m.GetTo(), time.Now()
	log := t.log.With(zap.String("remote-peer-id", formatID(to)),
		zap.Uint64("snapshot-index", m.GetSnapshot().GetMetadata().GetIndex()), zap.Int64("bytes", size))
	log.Info("sending database snapshot")
	ended := t.observer.SnapshotSend(to)
	err := t.postSnapshot(m, db, size)
	ended(err == nil)
	if err == nil {
		log.Info("sent database snapshot", zap.Duration("took", time.Since(started)))
	} else {
		t.observer.SendFailed(to)
		t.cfg.Raft.ReportUnreachable(to)
		log.Warn("failed to send database snapshot", zap.Duration("took", time.Since(started)), zap.Error(err))
	}
	t.cfg.Raft.ReportSnapshot(to, err == nil)
}

// postSnapshot returns after db is closed. Each write has a long deadline, and watchTransfer bounds the other waits.
func (t *Transport) postSnapshot(m *raftpb.Message, db io.ReadCloser, size int64) error {
	owner, urls, ok := t.route(m.GetTo())
	if !ok {
		return errors.Join(errors.New("the member was removed"), db.Close())
	}
	base, began := urls.current(), time.Now()
	ctx, end := context.WithCancelCause(owner)
	defer end(nil)
	body := &snapshotBody{
		head: bytes.NewReader(appendSized(nil, m)), db: db, left: size,
		sent: func(n int) { t.observer.Sent(m.GetTo(), n) },
		read: make(chan struct{}), closed: make(chan struct{}),
	}
	t.work.Go(func() { end(t.watchTransfer(ctx, m.GetTo(), body, began, size)) })
	req := t.client.request(ctx, http.MethodPost, base, pathSnapshot, body)
	req.Header.Set("Content-Type", "application/octet-stream")
	err := t.do(t.client.snapshots, req, m.GetTo())
	if err != nil {
		urls.failed(base)
	}
	// After an early response the HTTP client may still be writing. Cancelling makes it stop and close the body.
	end(nil)
	<-body.closed
	if bad := body.failure(); bad != nil {
		return bad
	}
	return err
}

// watchTransfer returns nil when ctx is done, or an error to give up with. The receiver's disk may pause, and may need minutes to fsync
// the snapshot. But if nothing moves and its streams have broken since the POST began, its process may have exited even though the
// POST's connection looks healthy.
func (t *Transport) watchTransfer(ctx context.Context, to uint64, body *snapshotBody, began time.Time, size int64) error {
	timeout := snapshotReplyTimeout + time.Duration(size/minLoadBytesPerSecond)*time.Second
	var late <-chan time.Time
	look := time.NewTicker(t.cfg.ReadTimeout)
	defer look.Stop()
	for read := body.read; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-read:
			read, late = nil, time.After(timeout)
		case <-late:
			return fmt.Errorf("the receiver did not respond within %v", timeout)
		case <-look.C:
			moved := body.moved.Swap(false)
			if p := t.directory.Load().peers[to]; !moved && p != nil && !p.status.uninterruptedSince(began) {
				return errReceiverDisconnected
			}
		}
	}
}

// snapshotBody is the body of a snapshot POST: the framed message, then exactly size bytes of the database. The HTTP client may
// call Close during Read. The database does not allow that, so a mutex serialises the two.
type snapshotBody struct {
	sent   func(int)
	read   chan struct{} // closed when everything was read
	closed chan struct{}
	moved  atomic.Bool // set by each Read

	mu   sync.Mutex // guards the rest
	head *bytes.Reader
	db   io.ReadCloser
	left int64
	done bool
	err  error // the first read error; io.EOF on success
}

// Read implements io.Reader.
func (b *snapshotBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done {
		return 0, errBodyClosed
	}
	n, err := b.next(p)
	b.sent(n)
	b.moved.Store(true)
	if err != nil && b.err == nil {
		b.err = err
		if err == io.EOF {
			close(b.read)
		}
	}
	return n, err
}

func (b *snapshotBody) next(p []byte) (int, error) {
	if b.head.Len() > 0 {
		return b.head.Read(p)
	}
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.db.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	switch {
	case err == io.EOF && b.left > 0:
		return n, fmt.Errorf("%w: %d bytes are missing", errShortDatabase, b.left)
	case err == io.EOF:
		return n, nil
	}
	return n, err
}

// Close implements io.Closer; only the first call reaches the database.
func (b *snapshotBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done {
		return nil
	}
	b.done = true
	close(b.closed)
	return b.db.Close()
}

// failure returns the error from reading the database, if any.
func (b *snapshotBody) failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == io.EOF {
		return nil
	}
	return b.err
}
