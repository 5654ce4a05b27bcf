package store

import (
	"context"
	"fmt"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

// Change applies a write in one transaction. Any error is an *Error.
//
// On a conflict with another client, the transaction reads the current state instead, and Change retries from that state. Each
// retry means that another write succeeded, so some client always makes progress.
func (s *Store) Change(ctx context.Context, r Request) (*Event, error) {
	if r.InOrder {
		return s.createInOrder(ctx, r)
	}
	if r.Path == "/" {
		return nil, s.rootReadOnly(ctx)
	}
	if len(ancestors(r.Path)) > MaxDepth {
		return nil, NewError(InvalidField, fmt.Sprintf("key is nested more than %d directories deep", MaxDepth))
	}
	st := assumedState(r.Path)
	if r.needsState() {
		var err error
		if st, err = s.read(ctx, &r); err != nil {
			return nil, err
		}
	}
	var l lease
	for {
		if left := st.leftover(); left != "" {
			if err := s.vacate(ctx, left, st.meta); err != nil {
				return nil, err
			}
			var err error
			if st, err = s.read(ctx, &r); err != nil {
				return nil, err
			}
			continue
		}
		if r.Action == Delete && r.Recursive && st.at.dir != nil {
			var err error
			if st.contents, err = s.survey(ctx, r.Path); err != nil {
				return nil, Refusal(err)
			}
		}
		event, next, err := s.attempt(ctx, &r, st, &l, nil)
		if event != nil || err != nil {
			return event, err
		}
		st = next
	}
}

// vacate empties the range of a directory that does not exist, or fails if another application has keys there.
func (s *Store) vacate(ctx context.Context, path string, at Meta) error {
	foreign, err := s.clearExpired(ctx, path)
	if foreign != "" {
		return at.annotate(notOurs(foreign))
	}
	return Refusal(err)
}

func (s *Store) rootReadOnly(ctx context.Context) error {
	at, err := s.Where(ctx)
	if err != nil {
		return err
	}
	return at.annotate(NewError(RootReadOnly, "/"))
}

// annotate adds the index at which a request failed to its error.
func (m Meta) annotate(e *Error) *Error {
	e.Index, e.Meta = m.Index, m
	return e
}

func (s *Store) read(ctx context.Context, r *Request) (*state, error) {
	resp, err := s.client.Txn(ctx).Then(s.stateReads(r)...).Commit()
	if err != nil {
		return nil, Refusal(err)
	}
	return s.parseState(r, resp.Header, resp.Responses), nil
}

// attempt plans a request and runs the transaction. It returns the event, or the state to retry from. also, if set, extends the
// plan.
func (s *Store) attempt(ctx context.Context, r *Request, st *state, l *lease, also func(*plan)) (*Event, *state, error) {
	p, no := s.decide(r, st, *l)
	if no != nil {
		s.revokeLater(l.id)
		return nil, nil, st.meta.annotate(no)
	}
	if r.TTL != nil && l.id == client.NoLease {
		if err := s.grant(ctx, *r.TTL, l); err != nil {
			return nil, nil, err
		}
		p, _ = s.decide(r, st, *l) // the lease changes nothing but the record
	}
	if also != nil {
		also(p)
	}
	resp, err := s.client.Txn(ctx).If(p.ifs...).Then(p.then...).Else(s.stateReads(r)...).Commit()
	switch {
	case err != nil: // the key may have been written, so its lease is left alone
		return nil, nil, Refusal(err)
	case resp.Succeeded:
		return s.outcome(r, p, resp), nil, nil
	}
	if p.creates != "" {
		if err := s.vacate(ctx, p.creates, meta(resp.Header)); err != nil {
			s.revokeLater(l.id)
			return nil, nil, err
		}
	}
	return nil, s.parseState(r, resp.Header, resp.Responses), nil
}

func (s *Store) grant(ctx context.Context, ttl int64, l *lease) error {
	resp, err := s.client.Grant(ctx, max(ttl, 1))
	if err != nil {
		return Refusal(err)
	}
	end := s.now().Add(time.Duration(resp.TTL) * time.Second).UTC()
	*l = lease{id: resp.ID, end: &end}
	return nil
}

// outcome builds the event for a successful transaction.
func (s *Store) outcome(r *Request, p *plan, resp *client.TxnResponse) *Event {
	e := &Event{Action: r.Action, Meta: meta(resp.Header)}
	if p.prev >= 0 {
		if kv := previous(resp.Responses[p.prev]); kv != nil {
			e.Prev = s.node(kv)
			if e.Prev.Expiration != nil { // the lease is one of ours, so no other key has it
				s.revokeLater(client.LeaseID(kv.Lease))
			}
		}
	}
	if p.key == "" {
		e.Node = e.Prev.asDeleted(e.Meta.Index)
	} else {
		e.Node = s.node(&mvccpb.KeyValue{Key: []byte(p.key), Value: []byte(p.record), ModRevision: e.Meta.Index})
	}
	return e
}

func previous(answer *pb.ResponseOp) *mvccpb.KeyValue {
	if put := answer.GetResponsePut(); put != nil {
		return put.PrevKv
	}
	if kvs := answer.GetResponseDeleteRange().GetPrevKvs(); len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

// createInOrder creates a node with the next name in a directory.
func (s *Store) createInOrder(ctx context.Context, r Request) (*Event, error) {
	dir := r.Path
	r.Path = v2layout.Join(dir, "next") // a placeholder; what is read at this path is ignored
	if len(ancestors(r.Path)) > MaxDepth {
		return nil, NewError(InvalidField, fmt.Sprintf("key is nested more than %d directories deep", MaxDepth))
	}
	turn := s.orderLocks[v2layout.OrderOf(dir)]
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, Refusal(ctx.Err())
	}
	st, err := s.read(ctx, &r)
	if err != nil {
		return nil, err
	}
	var l lease
	taken := int64(0) // names to skip because clients created such keys explicitly
	for st.at = (pathEntry{}); ; {
		number := nextNumber(st, taken)
		r.Path = v2layout.Join(dir, fmt.Sprintf("%020d", number))
		event, next, err := s.attempt(ctx, &r, st, &l, func(p *plan) { s.takeNumber(p, dir, st, number) })
		if event != nil || err != nil {
			return event, err
		}
		if taken = 0; next.at.file != nil || next.at.dir != nil {
			taken = max(0, number+1-nextNumber(next, 0))
		}
		st, next.at = next, pathEntry{}
	}
}
