package probe

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"quoin.dev/client"
)

// How long a warm round waits for an endpoint.
const (
	// responseWait is added to four times the previous latency. It covers a new TLS connection and both requests at a
	// round-trip time of 200 ms.
	responseWait = 1500 * time.Millisecond
	// recoveryWait applies if the previous call got no response.
	recoveryWait = 200 * time.Millisecond
)

var errProxy = errors.New("it is a gRPC proxy, which does not list the members; pass their addresses in --endpoints")

// probeResult holds the responses or the error of one endpoint.
type probeResult struct {
	endpoint string
	status   *client.StatusResponse
	details  details
	took     time.Duration
	list     *client.MemberListResponse // nil if the endpoint returned no member list
	err      error
	login    bool // err comes from an Authenticate request
	foreign  bool // the response comes from another cluster than the probed one
}

// target is the connection to one endpoint. Background goroutines use only endpoint and certificate.
type target struct {
	endpoint    string
	client      *client.Client // nil until needed
	last        *call
	dialed      time.Time
	noUsage     error                            // why this connection is not asked for its usage again; a denial would be audited in every round
	certificate atomic.Pointer[x509.Certificate] // of the latest handshake

	peerCertificates peerCertificates
}

// call is one probe of an endpoint. It can outlast the round that started it.
type call struct {
	due     time.Time   // when rounds stop waiting; zero means never
	overdue probeResult // what they report then

	done   chan struct{} // closed when result is set
	result probeResult
}

func (p *Prober) target(endpoint string) *target {
	if p.targets[endpoint] == nil {
		p.targets[endpoint] = &target{endpoint: endpoint}
	}
	return p.targets[endpoint]
}

// keepTargets closes and forgets all other endpoints.
func (p *Prober) keepTargets(endpoints []string) {
	for endpoint, t := range p.targets {
		if !slices.Contains(endpoints, endpoint) {
			p.disconnect(t)
			delete(p.targets, endpoint)
		}
	}
}

func (p *Prober) connect(t *target) (_ *client.Client, err error) {
	if t.client == nil {
		cfg := p.cfg
		cfg.Endpoints, t.dialed = []string{t.endpoint}, time.Now()
		t.client, err = client.New(cfg)
	}
	return t.client, err
}

// disconnect closes the connection in the background, because closing writes to it and can block.
func (p *Prober) disconnect(t *target) {
	if c := t.client; c != nil {
		t.client, t.noUsage = nil, nil
		p.running.Go(func() { c.Close() })
	}
}

// start returns the pending call of t, or else starts one.
func (p *Prober) start(t *target) *call {
	next := &call{done: make(chan struct{}), overdue: probeResult{endpoint: t.endpoint, err: context.DeadlineExceeded}}
	wait := responseWait
	var latency time.Duration // replaces one that includes a planned handshake
	switch last := t.last; {
	case last == nil:
	case !last.finished():
		return last
	case last.responded():
		wait += 4 * last.result.took
		if p.needsHandshake(t) {
			noUsage := t.noUsage
			p.disconnect(t)
			t.noUsage, latency = noUsage, last.result.took
			wait = max(wait, p.timeout) // a slow DNS lookup must not make a working member look down
		}
	default:
		wait, next.overdue = recoveryWait, last.result
		p.disconnect(t) // a new client has no reconnect backoff and no half-open connection
	}
	if p.warm {
		next.due = time.Now().Add(wait)
	}
	t.last = next
	c, err := p.connect(t)
	ctx, cancel := p.requestContext(p.timeout)
	p.running.Go(func() {
		defer close(next.done)
		defer cancel()
		if next.result.err = err; err == nil {
			next.result = t.query(ctx, c)
		}
		next.result.endpoint, next.result.took = t.endpoint, cmp.Or(latency, next.result.took)
	})
	return next
}

func (t *target) query(ctx context.Context, c *client.Client) probeResult {
	var member peer.Peer
	start := time.Now()
	status, report, err := statusWithDetails(ctx, c, grpc.Peer(&member))
	took := time.Since(start)
	if info, ok := member.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
		t.certificate.Store(info.State.PeerCertificates[0])
	}
	if err != nil {
		return probeResult{took: took, err: failureCause(c, err)}
	}
	// A serializable member list may be stale. bestList picks the most recent one.
	list, err := c.MemberList(ctx, client.WithSerializable())
	if err == nil && slices.ContainsFunc(list.Members, func(m *client.Member) bool { return m.ID == 0 }) {
		err = errProxy
	}
	if err != nil {
		list = nil
	}
	return probeResult{status: status, details: report, took: took, list: list, err: err}
}

func (c *call) finished() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// responded reports whether the member has answered or rejected the call. c may be nil.
func (c *call) responded() bool {
	return c != nil && c.finished() && (c.result.status != nil || isRejection(c.result.err) || isDelayed(c.result.err))
}

func (c *call) wait() probeResult {
	var due <-chan time.Time
	if !c.due.IsZero() {
		due = time.After(time.Until(c.due))
	}
	select {
	case <-c.done:
	case <-due:
	}
	if c.finished() {
		return c.result
	}
	return c.overdue
}
