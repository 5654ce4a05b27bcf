package store

import (
	"context"
	"fmt"
	"strings"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
)

// Waiter delivers changes in order.
type Waiter struct {
	// Meta is the state of the cluster when the wait began.
	Meta Meta

	store     *Store
	path      string
	recursive bool
	from, end string // the range of keys that is watched
	next      int64  // the first unprocessed revision
	changes   client.WatchChan
	stop      context.CancelFunc
	ready     []*Event
}

// Wait starts watching a node and, with recursive, its descendants. It starts at index, or at the next change if index is 0. The
// caller must close the waiter. Any error is an *Error, with the code HistoryCleared if the history was compacted.
func (s *Store) Wait(ctx context.Context, path string, recursive bool, index int64) (*Waiter, error) {
	at, err := s.Where(ctx)
	if err != nil {
		return nil, err
	}
	w := &Waiter{Meta: at, store: s, path: path, recursive: recursive, next: index}
	if index == 0 {
		w.next = at.Index + 1
	}
	if err := s.checkHistory(ctx, at, w.next); err != nil {
		return nil, err
	}
	if err := w.chooseRange(ctx); err != nil {
		return nil, err
	}
	return w, nil
}

// chooseRange picks the smallest range that covers the path's file key and directory key and, if recursive, its descendants. That
// range also covers some siblings with the same prefix, so a user who may read only the file watches just its key. A user who may
// read neither gets the error here, because a wait that has started can only tell the client to retry.
func (w *Waiter) chooseRange(ctx context.Context) error {
	l := w.store.layout
	w.from, w.end = l.File(w.path), l.Dir(w.path)+"\x00"
	if w.recursive {
		w.end = l.End(w.path)
	}
	if w.path == "/" {
		w.from = l.Dir(w.path)
	}
	if w.store.client.Username == "" { // an anonymous client for which Where succeeded may read everything
		return nil
	}
	err := w.mayRead(ctx)
	if rpctypes.Error(err) == rpctypes.ErrPermissionDenied && !w.recursive {
		w.end = w.from + "\x00"
		err = w.mayRead(ctx)
	}
	return Refusal(err)
}

func (w *Waiter) mayRead(ctx context.Context) error {
	_, err := w.store.client.Get(ctx, w.from, client.WithRange(w.end), client.WithKeysOnly(), client.WithLimit(1))
	return err
}

// checkHistory returns an error unless the changes from index on are still available. Their previous values require the preceding
// revision too.
func (s *Store) checkHistory(ctx context.Context, at Meta, index int64) error {
	if index > at.Index {
		return nil
	}
	_, err := s.client.Get(ctx, s.layout.Deletion(), client.WithCountOnly(), client.WithRev(max(index-1, 1)))
	if rpctypes.Error(err) != rpctypes.ErrCompacted {
		return Refusal(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	oldest := int64(0)
	for resp := range s.client.Watch(ctx, s.layout.Deletion(), client.WithRev(1)) { // the cancel response has the compact revision
		if oldest = resp.CompactRevision; oldest != 0 {
			break
		}
	}
	return at.annotate(NewError(HistoryCleared, fmt.Sprintf("the requested history has been cleared [%d/%d]", oldest+1, index)))
}

// Next returns the next change. ctx must span the whole wait. It fails with the context's error or an *Error, after which the
// waiter is unusable.
func (w *Waiter) Next(ctx context.Context) (*Event, error) {
	for len(w.ready) == 0 {
		if w.changes == nil {
			w.watch(ctx)
		}
		resp, open := <-w.changes
		switch err := resp.Err(); {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !open || rpctypes.Error(err) == rpctypes.ErrNoLeader: // retry on another member
			w.Close()
			if err := sleep.For(ctx, retryDelay); err != nil {
				return nil, err
			}
			continue
		case err != nil:
			return nil, Refusal(err)
		}
		events, err := w.read(ctx, resp.Events)
		if err != nil {
			return nil, Refusal(err)
		}
		w.ready = events
		if n := len(resp.Events); n > 0 {
			w.next = resp.Events[n-1].Kv.ModRevision + 1
		}
	}
	e := w.ready[0]
	w.ready = w.ready[1:]
	return e, nil
}

// retryDelay keeps a member without a leader from being retried at once.
const retryDelay = 100 * time.Millisecond

// Close ends the wait.
func (w *Waiter) Close() {
	if w.stop != nil {
		w.stop()
	}
	w.changes = nil
}

func (w *Waiter) watch(ctx context.Context) {
	ctx, w.stop = context.WithCancel(client.WithRequireLeader(ctx))
	w.changes = w.store.client.Watch(ctx, w.from, client.WithRange(w.end), client.WithRev(w.next), client.WithPrevKV())
}

// matches reports whether the waiter wants changes of a path.
func (w *Waiter) matches(path string) bool {
	if path == w.path {
		return true
	}
	if !w.recursive || !below(path, w.path) {
		return false
	}
	for ; path != w.path; path = parent(path) {
		if hidden(path) {
			return false
		}
	}
	return true
}

// below reports whether path is a descendant of dir.
func below(path, dir string) bool {
	return path != dir && strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
