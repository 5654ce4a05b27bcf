package rpc

import (
	"context"
	"errors"
	"io"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

const (
	// maxKeepAliveBatch bounds the renewals in flight for one stream. They share one request to the leader.
	maxKeepAliveBatch = 128
	// backlogRequests is how many consecutive requests must arrive faster than they are served before a stream starts batching.
	backlogRequests = 2
)

// LeaseKeepAlive renews leases and responds in request order. Most streams carry one renewal at a time, which the handler receives
// and serves itself. Only a stream with a backlog gets a second goroutine.
func (s *leaseServer) LeaseKeepAlive(client pb.Lease_LeaseKeepAliveServer) error {
	var r pb.LeaseKeepAliveRequest
	opened := time.Now() // time.Since reads one clock, time.Now two
	var served time.Duration
	for backlog := 0; backlog < backlogRequests; {
		if err := client.RecvMsg(&r); err != nil {
			return keepAliveEnd(err)
		}
		received := time.Since(opened)
		waited := received - served
		if err := s.renew(client.Context(), client, []lease.ID{lease.ID(r.ID)}); err != nil {
			return err
		}
		served = time.Since(opened)
		if backlog++; waited >= served-received {
			backlog = 0
		}
	}
	return s.renewInBatches(client)
}

// renewInBatches serves the requests that have arrived together, since a renewal may have to wait for the leader.
func (s *leaseServer) renewInBatches(client pb.Lease_LeaseKeepAliveServer) error {
	ctx, cancel := context.WithCancel(client.Context())
	defer cancel()
	asked := make(chan lease.ID, maxKeepAliveBatch)
	var ended error // why asked is closed
	go func() {
		defer close(asked)
		for {
			r, err := client.Recv()
			if err != nil {
				ended = err
				return
			}
			select {
			case asked <- lease.ID(r.ID):
			case <-ctx.Done():
				ended = context.Cause(ctx)
				return
			}
		}
	}()
	var ids []lease.ID
	for id := range asked {
		ids = append(ids[:0], id)
		for range len(asked) {
			ids = append(ids, <-asked)
		}
		if err := s.renew(ctx, client, ids); err != nil {
			return err
		}
	}
	return keepAliveEnd(ended)
}

// keepAliveEnd returns the status of a stream on which receiving failed with err.
func keepAliveEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return toWire(err)
}

// renew renews leases and sends a response for each. It renews none unless the caller may write all of their keys.
func (s *leaseServer) renew(ctx context.Context, client pb.Lease_LeaseKeepAliveServer, ids []lease.ID) error {
	who, err := s.caller(ctx)
	if errors.Is(err, auth.ErrAuthOldRevision) && s.m.Store.Auth.View().MayBeCurrent(who) {
		err = nil // a restart must not cost a client its leases, and a renewal neither reads nor changes a key
	}
	if err != nil {
		return toWire(err)
	}
	if err := s.m.Store.Auth.View().Anyone(who); err != nil {
		return toWire(err)
	}
	for _, id := range ids {
		if err := s.m.Store.Auth.View().WriteLease(who, id, s.m.Access); err != nil {
			return toWire(err)
		}
	}
	for i, r := range s.m.Leases.RenewAll(ctx, ids) {
		switch {
		case errors.Is(r.Err, lease.ErrNotFound):
			r.TTL = 0
		case r.Err != nil:
			return toWire(r.Err)
		}
		header, err := s.header(nil)
		if err != nil {
			return err
		}
		if err := client.Send(&pb.LeaseKeepAliveResponse{Header: header, ID: int64(ids[i]), TTL: r.TTL}); err != nil {
			return err
		}
	}
	return nil
}
