package store

import (
	"cmp"
	"context"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

// read converts v3 events to v2 events. One transaction changes several keys but is a single v2 change.
func (w *Waiter) read(ctx context.Context, changes []*client.Event) (all []*Event, err error) {
	for len(changes) > 0 {
		n := 1
		for n < len(changes) && changes[n].Kv.ModRevision == changes[0].Kv.ModRevision {
			n++
		}
		events, err := w.transaction(ctx, changes[:n])
		if err != nil {
			return nil, err
		}
		all, changes = append(all, events...), changes[n:]
	}
	return all, nil
}

func (w *Waiter) transaction(ctx context.Context, changes []*client.Event) (all []*Event, err error) {
	deleted := map[string]*mvccpb.KeyValue{} // previous values, by key
	var order []string
	puts := false
	for _, c := range changes {
		if c.Type == mvccpb.Event_DELETE {
			order = append(order, string(c.Kv.Key))
			deleted[string(c.Kv.Key)] = c.PrevKv
			continue
		}
		puts = true
		if e := w.put(c, changes); e != nil {
			all = append(all, e)
		}
	}
	if puts || len(deleted) == 0 { // a write deletes only keys that it replaces or that had expired
		return all, nil
	}
	index := changes[0].Kv.ModRevision
	told, err := w.deletion(ctx, index)
	if err != nil {
		return nil, err
	}
	if told.Action != "" {
		e, err := w.deleted(ctx, told, index, deleted)
		if e != nil {
			all = append(all, e)
		}
		return all, err
	}
	for _, key := range order { // a lease expired
		path, _ := w.store.layout.Path([]byte(key))
		if !w.matches(path) {
			continue
		}
		there, err := w.ancestorsExisted(ctx, path, index)
		if err != nil {
			return nil, err
		}
		if there {
			all = append(all, w.deleteEvent(Expire, key, deleted[key], index))
		}
	}
	return all, nil
}

// ancestorsExisted reports whether a key's ancestors existed when its lease expired. If one expired earlier, so did the key. It
// returns true if the revision is compacted.
func (w *Waiter) ancestorsExisted(ctx context.Context, path string, index int64) (bool, error) {
	var ops []client.Op
	for _, dir := range ancestors(path) {
		ops = append(ops, client.OpGet(w.store.layout.Dir(dir), client.WithRev(index), client.WithKeysOnly()))
	}
	if len(ops) == 0 {
		return true, nil
	}
	resp, err := w.store.client.Txn(ctx).Then(ops...).Commit()
	if rpctypes.Error(err) == rpctypes.ErrCompacted {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	for _, answer := range resp.Responses {
		if first(answer) == nil {
			return false, nil
		}
	}
	return true, nil
}

// put returns the event for a written node, or nil if this waiter must not see it.
func (w *Waiter) put(c *client.Event, changes []*client.Event) *Event {
	path, dir := w.store.layout.Path(c.Kv.Key)
	r := v2layout.Decode(c.Kv.Value)
	if r.Silent || !w.matches(path) {
		return nil
	}
	e := &Event{Action: cmp.Or(r.Action, Set), Node: w.store.node(c.Kv)}
	prev := c.PrevKv
	if dir && prev == nil { // it may replace a file
		for _, other := range changes {
			if string(other.Kv.Key) == w.store.layout.File(path) {
				prev = other.PrevKv
			}
		}
	}
	if prev != nil && e.Action != Create && !r.New {
		e.Prev = w.store.node(prev)
	}
	return e
}

// deletion returns the deletion record written at index, or the zero value if a lease expired instead. A compacted revision
// counts as a lease expiry.
func (w *Waiter) deletion(ctx context.Context, index int64) (v2layout.Deletion, error) {
	resp, err := w.store.client.Get(ctx, w.store.layout.Deletion(), client.WithRev(index))
	if rpctypes.Error(err) == rpctypes.ErrCompacted {
		return v2layout.Deletion{}, nil
	}
	if err != nil || len(resp.Kvs) == 0 || resp.Kvs[0].ModRevision != index {
		return v2layout.Deletion{}, err
	}
	return v2layout.DecodeDeletion(resp.Kvs[0].Value), nil
}

// deleted returns the event for a node that was deleted with its contents.
func (w *Waiter) deleted(ctx context.Context, told v2layout.Deletion, index int64, prev map[string]*mvccpb.KeyValue) (*Event, error) {
	l := w.store.layout
	dir := l.Dir(told.Path)
	if below(w.path, told.Path) { // an ancestor was deleted; only its own key has its previous state
		before := &mvccpb.KeyValue{Key: []byte(dir)}
		if told.Action == Expire { // its own key expired earlier
			return &Event{Action: Expire, Node: &Node{Key: told.Path, Dir: true, Modified: index}}, nil
		}
		resp, err := w.store.client.Get(ctx, dir, client.WithRev(index-1))
		if err != nil && rpctypes.Error(err) != rpctypes.ErrCompacted {
			return nil, err
		}
		if err == nil && len(resp.Kvs) > 0 {
			before = resp.Kvs[0]
		}
		return w.deleteEvent(told.Action, dir, before, index), nil
	}
	if told.Action == Expire || !w.matches(told.Path) { // an expiry was already reported when the lease expired
		return nil, nil
	}
	for _, key := range []string{dir, l.File(told.Path)} {
		if kv, ok := prev[key]; ok {
			return w.deleteEvent(told.Action, key, kv, index), nil
		}
	}
	return nil, nil
}

// deleteEvent returns the event for a deleted key. prev is nil if the previous value is compacted.
func (w *Waiter) deleteEvent(action, key string, prev *mvccpb.KeyValue, index int64) *Event {
	if prev == nil {
		prev = &mvccpb.KeyValue{Key: []byte(key)}
	}
	before := w.store.node(prev)
	return &Event{Action: action, Node: before.asDeleted(index), Prev: before}
}
