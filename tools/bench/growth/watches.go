//go:build linux

package main

import (
	"errors"

	pb "quoin.dev/api/etcdserverpb"
)

// watcher returns the request for watcher i.
type watcher func(i int) *pb.WatchCreateRequest

// watching is a watch stream.
type watching struct {
	s      *site
	stream pb.Watch_WatchClient
}

func (s *site) openWatch() watching {
	stream, err := s.Watch(s.ctx)
	s.check(stream, err)
	return watching{s, stream}
}

// exchange sends n requests, and receives a response for each.
func (w watching) exchange(n int, request func(i int) *pb.WatchRequest) {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for i := 0; i < n && w.s.ctx.Err() == nil; i++ {
			w.s.check(nil, w.stream.Send(request(i)))
		}
	}()
	w.receive(n, func(r *pb.WatchResponse) int {
		if r.Created && r.Canceled {
			w.s.cancel(errors.New(r.CancelReason))
		}
		if len(r.Events) > 0 {
			return 0
		}
		return 1
	})
	<-sent
}

// receive receives responses until their counts add up to n.
func (w watching) receive(n int, count func(*pb.WatchResponse) int) {
	for n > 0 && w.s.ctx.Err() == nil {
		r, err := w.stream.Recv()
		if w.s.check(r, err); err == nil {
			n -= count(r)
		}
	}
}

func (w watching) awaitEvents(n int) {
	w.receive(n, func(r *pb.WatchResponse) int { return len(r.Events) })
}

func (w watching) create(n int, of watcher) watching {
	w.exchange(n, func(i int) *pb.WatchRequest {
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: of(i)}}
	})
	return w
}

func (w watching) cancel(n int) {
	w.exchange(n, func(i int) *pb.WatchRequest {
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: int64(i)}}}
	})
}

// watchOperations returns each action for each kind of watcher.
func watchOperations() (all []operation) {
	whole := func(int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: allKeys, RangeEnd: allKeysEnd} }
	ownKey := func(i int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key(i)} }
	kinds := []struct {
		name string
		of   watcher
		// puts is the number of keys to put so that each of n watchers gets one event.
		puts func(n int) int
	}{
		{"own-key", ownKey, func(n int) int { return n }},
		{"own-range", func(i int) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key(i), RangeEnd: end(i)} }, func(n int) int { return n }},
		{"same-range", whole, func(int) int { return 1 }},
	}
	routes := []route{direct, proxied}
	for _, k := range kinds {
		all = append(all,
			operation{"watch-create/" + k.name, 500, []route{direct, asUser, proxied}, func(s *site, n int) func() {
				return func() { s.openWatch().create(n, k.of) }
			}},
			operation{"watch-cancel/" + k.name, 500, routes, func(s *site, n int) func() {
				w := s.openWatch().create(n, k.of)
				return func() { w.cancel(n) }
			}},
			operation{"watch-events/" + k.name, 500, routes, func(s *site, n int) func() {
				w := s.openWatch().create(n, k.of)
				return func() {
					s.each(k.puts(n), func(i int) { putKey(s, i) })
					w.awaitEvents(n)
				}
			}},
			operation{"watch-streams/" + k.name, 500, routes, func(s *site, n int) func() {
				return func() {
					streams := make([]watching, n)
					s.each(n, func(i int) { streams[i] = s.openWatch().create(1, func(int) *pb.WatchCreateRequest { return k.of(i) }) })
					s.each(k.puts(n), func(i int) { putKey(s, i) })
					s.each(n, func(i int) { streams[i].awaitEvents(1) })
				}
			}},
		)
	}
	fromStart := func(of watcher) watcher {
		return func(i int) *pb.WatchCreateRequest {
			r := of(i)
			r.StartRevision = 1
			return r
		}
	}
	return append(all,
		operation{"watch-history/one-watcher", 2000, routes, func(s *site, n int) func() {
			s.each(n, func(i int) { putKey(s, i) })
			return func() { s.openWatch().create(1, fromStart(whole)).awaitEvents(n) }
		}},
		operation{"watch-history/one-revision", 5000, routes, func(s *site, n int) func() {
			s.check(s.Txn(s.ctx, flat(plainPut, n)))
			return func() { s.openWatch().create(1, fromStart(whole)).awaitEvents(n) }
		}},
	)
}
