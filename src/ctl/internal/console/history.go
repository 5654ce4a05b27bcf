package console

import (
	"context"
	"errors"
	"time"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/valueview"
)

const (
	historyVersions = 20
	// deletionSearchTimeout is long because the member reads its whole history for the search.
	deletionSearchTimeout = 2 * time.Minute
)

// A version is one change in the history of a key.
type version struct {
	Key      string
	Revision int64
	// Seen is the revision of the key's last change, or 0 if it does not exist now.
	Seen                       int64
	Created, Deleted, Undoable bool
	Diff                       []valueview.Line
}

// Before returns the revision that an undo restores.
func (v version) Before() int64 { return v.Revision - 1 }

// history walks back from a revision, with one read for each version. It stops where the key was created.
func (r *request) history() error {
	key, at := r.keyParam("key"), r.number("revision")
	r.show("history", data{"Key": key})
	kv, err := r.lookup(key, 0)
	v := version{Key: key, Seen: kv.GetModRevision()}
	if at != 0 && err == nil {
		kv, err = r.lookup(key, at)
	}
	if v.Revision = kv.GetModRevision(); kv == nil && err == nil {
		v.Revision, err = r.lastDeletion(key, at)
	}
	for n := 1; err == nil && v.Revision != 0; n++ {
		var before *mvccpb.KeyValue
		if v.Created, v.Deleted = kv.GetVersion() == 1, kv == nil; !v.Created {
			if before, err = r.lookup(key, v.Before()); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
				return err
			}
		}
		if v.Undoable, v.Diff = err == nil, nil; v.Undoable {
			v.Diff = valueview.Diff(before.GetValue(), kv.GetValue())
		}
		if r.add("versions", v); err == nil && (before == nil || n == historyVersions) {
			r.render(update{Target: "progress"}, "older", v)
			return nil
		}
		kv, v.Revision = before, before.GetModRevision()
	}
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return err
	}
	r.render(update{Target: "progress"}, "oldest", nil)
	return nil
}

// lastDeletion returns the revision of a key's last deletion up to a revision (0 = now), or 0. Only a watch shows deletions.
func (r *request) lastDeletion(key string, upTo int64) (last int64, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, deletionSearchTimeout)
	defer cancel()
	if upTo == 0 {
		now, err := r.get(ctx, key, client.WithCountOnly())
		if err != nil {
			return 0, err
		}
		upTo = now.Header.Revision
	}
	if !r.stale {
		ctx = client.WithRequireLeader(ctx)
	}
	watcher := client.NewWatcher(r.client) // a progress request concerns a whole stream
	defer watcher.Close()
	watch := func(from int64) client.WatchChan {
		return watcher.Watch(ctx, key, client.WithRev(from), client.WithFilterPut())
	}
	for responses := watch(1); ; {
		select {
		case <-time.After(100 * time.Millisecond):
			if err := watcher.RequestProgress(ctx); err != nil {
				return 0, err
			}
		case resp, ok := <-responses:
			switch {
			case !ok:
				return 0, ctx.Err()
			case resp.CompactRevision != 0:
				responses = watch(resp.CompactRevision)
			case resp.Err() != nil, resp.IsProgressNotify() && resp.Header.Revision >= upTo:
				return last, resp.Err()
			}
			for _, e := range resp.Events {
				if e.Kv.ModRevision > upTo {
					return last, nil
				}
				last = e.Kv.ModRevision
			}
		}
	}
}
