// Package greedy overloads an etcd-compatible server with greedy clients, and measures how it treats a polite client meanwhile.
//
// The clients speak gRPC without TLS or authentication. They do not use the gRPC library, which holds each response in memory until it
// is complete: 500 reads of a 300 MB store would need 150 GB. Instead, a connection discards HTTP/2 frames as they arrive, and all
// clients of a load share one encoded request. Memory use therefore depends only on the number of clients.
package greedy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

// compactInterval keeps the history of the loads that rewrite large values far below the default quota.
const compactInterval = 500 * time.Millisecond

// Options configure a run.
type Options struct {
	// Endpoint is the host:port of the member that all clients use.
	Endpoint string
	// Store is the data that Fill has written.
	Store Store
	// Duration is required. When it has elapsed, the greedy requests in flight are canceled. A run is shorter if all its loads set
	// Requests and their clients have stopped.
	Duration time.Duration
	// KeepHistory disables the compaction that accompanies loads that rewrite large values.
	KeepHistory bool
}

// Result is the outcome of a run.
type Result struct {
	Elapsed time.Duration
	Greedy  Counts
	// Polite has its own connection. Shared is a second polite client on the connection of a greedy one, as within a Kubernetes API
	// server. It sends no requests if no load uses gRPC.
	Polite, Shared Polite
}

// attempt makes one request of a greedy client.
type attempt func(context.Context) (outcome, error)

// run is the state of Run.
type run struct {
	Options
	tally tally
}

// Run runs the loads and the polite clients. Without loads, it measures an idle server. Canceling ctx stops the run early, with a valid
// result. Run returns an error only if it cannot start; it may take 5 s longer than the loads, for the last polite requests.
func Run(ctx context.Context, o Options, loads ...Load) (Result, error) {
	if o.Duration <= 0 {
		return Result{}, errors.New("greedy: the duration must be positive")
	}
	r := &run{Options: o}
	// The polite clients outlive ctx, or the end of the run would count as their error.
	politeLife, closePolite := context.WithCancel(context.WithoutCancel(ctx))
	defer closePolite()
	shared := newChannel(politeLife, o.Endpoint, &r.tally)
	polite, err := newPolite(ctx, newChannel(politeLife, o.Endpoint, new(tally)), "polite")
	if err != nil {
		return Result{}, err
	}
	var sharing *politeClient
	if slices.ContainsFunc(loads, func(l Load) bool { return l.requests != nil }) {
		if sharing, err = newPolite(ctx, shared, "shared"); err != nil {
			return Result{}, err
		}
	}

	var result Result
	var background sync.WaitGroup
	start := time.Now()
	// A timer instead of a deadline: dialing would time out a moment before ctx reports it, and count as a failure.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(o.Duration, cancel).Stop()
	background.Go(func() { result.Polite = polite.run(ctx.Done()) })
	if sharing != nil {
		background.Go(func() { result.Shared = sharing.run(ctx.Done()) })
	}
	if !o.KeepHistory && slices.ContainsFunc(loads, func(l Load) bool { return l.rewrites }) {
		background.Go(func() { r.compact(ctx) })
	}
	r.runClients(ctx, loads, shared)
	if len(loads) == 0 || slices.ContainsFunc(loads, func(l Load) bool { return l.Requests == 0 }) {
		<-ctx.Done()
	}
	cancel()
	result.Elapsed, result.Greedy = time.Since(start), r.tally.counts()
	background.Wait()
	return result, nil
}

// runClients starts the greedy clients and waits for them. The first clients of each load use the shared connection.
func (r *run) runClients(ctx context.Context, loads []Load, shared *channel) {
	var clients sync.WaitGroup
	for _, l := range loads {
		r.tally.clients.Add(int64(l.Clients))
		for n, try := range r.attempts(ctx, l, shared) {
			clients.Go(func() {
				if sleep.For(ctx, l.ramp*time.Duration(n)/time.Duration(l.Clients)) == nil {
					r.client(ctx, l, try)
				}
			})
		}
	}
	clients.Wait()
}

// attempts returns one attempt for each client of a load.
func (r *run) attempts(ctx context.Context, l Load, shared *channel) (all []attempt) {
	if l.attempt != nil {
		return slices.Repeat([]attempt{l.attempt(r)}, l.Clients)
	}
	requests, ch := l.requests(r.Store), shared
	for n := range l.Clients {
		if n > 0 && n%max(l.clientsPerConn, 1) == 0 {
			ch = newChannel(ctx, r.Endpoint, &r.tally)
		}
		all = append(all, caller(ch, requests[n%len(requests)]))
	}
	return all
}

func caller(ch *channel, r request) attempt {
	return func(ctx context.Context) (outcome, error) {
		_, err := ch.call(ctx, r)
		o := classify(err)
		if r.mode == stall && (o == failed || o == finished) {
			o = dropped
		}
		return o, err
	}
}

// client repeats an attempt until ctx is done, the load's limit is reached, or the server refuses it permanently.
func (r *run) client(ctx context.Context, l Load, try attempt) {
	for successes, retries := 0, 0; ; {
		o, err := try(ctx)
		if err != nil && ctx.Err() != nil {
			return
		}
		r.tally.add(o, err)
		delay := l.Pause
		switch o {
		case refused:
			return
		case finished:
			if successes, retries = successes+1, 0; successes == 1 {
				r.tally.served.Add(1)
			}
			if successes == l.Requests {
				return
			}
		default:
			delay, retries = backoff(retries), retries+1
		}
		if sleep.For(ctx, delay) != nil {
			return
		}
	}
}

// compact repeatedly discards the history. It ignores errors: if they persist, the puts fail at the quota.
func (r *run) compact(ctx context.Context) {
	ch := newChannel(ctx, r.Endpoint, new(tally))
	for sleep.For(ctx, compactInterval) == nil {
		var head pb.RangeResponse
		if ch.invoke(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte(Prefix)}, &head) == nil {
			_ = ch.invoke(ctx, pb.KV_Compact_FullMethodName, &pb.CompactionRequest{Revision: head.GetHeader().GetRevision()}, new(pb.CompactionResponse))
		}
	}
}
