package greedy

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

const (
	politeInterval = time.Second / 20
	// politeTimeout is the default command timeout of etcdctl. It also bounds the requests in flight, to 100 puts and 100 gets.
	politeTimeout = 5 * time.Second
	leaseTTL      = 5 * time.Second
)

// Polite is what a polite client observed. It sends 20 puts and 20 linearizable gets a second, renews a lease of 5 s, and never retries.
type Polite struct {
	// Requests were sent, and Errors of them failed or took longer than 5 s. FirstError is the first of these.
	Requests, Errors int
	FirstError       string
	LostLease        bool
	// PutP99 and PutMax include the puts that failed.
	PutP99, PutMax time.Duration
}

// politeClient sends on schedule, without waiting for earlier responses, so that a stall delays every request that falls into it.
type politeClient struct {
	channel *channel
	key     []byte
	lease   int64

	mu     sync.Mutex // guards the fields below
	result Polite
	puts   []time.Duration
}

// newPolite connects and grants the lease.
func newPolite(ctx context.Context, ch *channel, name string) (*politeClient, error) {
	ctx, cancel := context.WithTimeout(ctx, politeTimeout)
	defer cancel()
	var lease pb.LeaseGrantResponse
	if err := ch.invoke(ctx, pb.Lease_LeaseGrant_FullMethodName, &pb.LeaseGrantRequest{TTL: int64(leaseTTL.Seconds())}, &lease); err != nil {
		return nil, fmt.Errorf("grant the lease of the polite client: %w", err)
	}
	return &politeClient{channel: ch, key: []byte(Prefix + name), lease: lease.ID}, nil
}

// run sends requests until stop is closed, and waits for them.
func (p *politeClient) run(stop <-chan struct{}) Polite {
	var calls sync.WaitGroup
	requests, renewals := time.NewTicker(politeInterval), time.NewTicker(leaseTTL/3)
	defer requests.Stop()
	defer renewals.Stop()
	for running := true; running; {
		calls.Go(p.put)
		calls.Go(func() { p.do("get", p.get) })
		select {
		case <-renewals.C:
			calls.Go(func() { p.do("renew the lease", p.renew) })
		default:
		}
		select {
		case <-requests.C:
		case <-stop:
			running = false
		}
	}
	p.do("renew the lease", p.renew)
	calls.Wait()
	slices.Sort(p.puts)
	p.result.PutP99, p.result.PutMax = p.puts[(len(p.puts)*99+99)/100-1], p.puts[len(p.puts)-1]
	return p.result
}

// do makes one call and records its error.
func (p *politeClient) do(what string, call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(p.channel.life, politeTimeout)
	defer cancel()
	err := call(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.result.Requests++
	if err == nil {
		return
	}
	if p.result.Errors++; p.result.Errors == 1 {
		p.result.FirstError = fmt.Sprintf("%s: %v", what, err)
	}
}

func (p *politeClient) put() {
	start := time.Now()
	p.do("put", func(ctx context.Context) error {
		return p.channel.invoke(ctx, pb.KV_Put_FullMethodName, &pb.PutRequest{Key: p.key, Value: []byte("x")}, new(pb.PutResponse))
	})
	took := time.Since(start)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.puts = append(p.puts, took)
}

func (p *politeClient) get(ctx context.Context) error {
	return p.channel.invoke(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: p.key}, new(pb.RangeResponse))
}

func (p *politeClient) renew(ctx context.Context) error {
	var response pb.LeaseKeepAliveResponse
	if err := p.channel.invoke(ctx, pb.Lease_LeaseKeepAlive_FullMethodName, &pb.LeaseKeepAliveRequest{ID: p.lease}, &response); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.result.LostLease = p.result.LostLease || response.TTL <= 0
	return nil
}
