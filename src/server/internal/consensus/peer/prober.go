package peer

import (
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/base"
)

const (
	maxClockDrift      = time.Second
	driftLogInterval   = 30 * time.Second // minimum time between clock drift warnings for one peer
	failureLogInterval = 5 * time.Second  // minimum time between probe failure warnings for one peer
)

// probeReply is the body of a probe response.
type probeReply struct {
	OK  bool
	Now time.Time
}

// serveProbing responds to any caller with the member's liveness and current time.
func serveProbing(w http.ResponseWriter, _ *http.Request) {
	// An error means that the prober hung up.
	_ = json.NewEncoder(w).Encode(probeReply{OK: true, Now: time.Now().UTC()})
}

// prober measures round trip time and clock difference of one peer.
type prober struct {
	p        *peer
	interval time.Duration
	hurry    chan struct{} // capacity 1: a token means that Transport.probePause has been set
	// failureLogged and driftLogged are the times of the last warning of each kind.
	failureLogged, driftLogged time.Time
}

func newProber(p *peer) *prober {
	// A second less than the read timeout keeps the probe's connection from being closed as idle.
	timeout := p.t.cfg.ReadTimeout
	return &prober{p: p, interval: max(timeout-time.Second, timeout/2), hurry: make(chan struct{}, 1)}
}

// ProbeEvery sets the mean pause between the probes of each peer that responds. 0 restores the default of several seconds.
func (t *Transport) ProbeEvery(pause time.Duration) {
	if old := t.probePause.Swap(int64(pause)); old != 0 || pause == 0 {
		return
	}
	for _, p := range t.directory.Load().peers {
		select {
		case p.prober.hurry <- struct{}{}:
		default:
		}
	}
}

func (b *prober) run() {
	for responds := true; ; {
		pause := b.interval
		if mean := time.Duration(b.p.t.probePause.Load()); mean > 0 && responds {
			pause = mean/2 + rand.N(mean) // a fixed pause could stay in phase with the period of a CPU quota
		}
		due := time.Now().Add(pause)
		select {
		case <-time.After(pause):
			responds = b.probe(due)
		case <-b.hurry:
		case <-b.p.ctx.Done():
			return
		}
	}
}

// probe sends the probe that was due at the given time, and reports whether the peer has responded.
func (b *prober) probe(due time.Time) bool {
	start := time.Now()
	overdue := start.Sub(due)
	// The time to connect would count as distance and as clock drift.
	connected := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { start = time.Now() }}
	reply, err := b.sendProbe(httptrace.WithClientTrace(b.p.ctx, connected))
	now := time.Now()
	rtt := now.Sub(start)
	if err != nil {
		if b.p.ctx.Err() == nil && now.Sub(b.failureLogged) >= failureLogInterval {
			b.failureLogged = now
			b.p.log.Warn("peer is not responding to probes", zap.Duration("waited", rtt), zap.Error(err))
		}
		return false
	}
	b.p.t.observer.RoundTrip(b.p.id, rtt)
	b.p.t.cfg.OnProbe(b.p.id, rtt, overdue+rtt)
	// The peer read its clock at some time between start and now. Either side may have been paused, so only the excess is certain.
	drift := max(start.Sub(reply.Now), reply.Now.Sub(now))
	if drift > maxClockDrift && now.Sub(b.driftLogged) >= driftLogInterval {
		b.driftLogged = now
		b.p.log.Warn("high clock drift between this member and a peer; synchronize the clocks with NTP",
			zap.Duration("clock-drift", drift), zap.Duration("rtt", rtt))
	}
	return true
}

// sendProbe sends one probe and waits for the response.
func (b *prober) sendProbe(ctx context.Context) (probeReply, error) {
	ctx, cancel := base.AfterLookup(ctx, max(b.interval, b.p.t.cfg.DialTimeout))
	defer cancel()
	base := b.p.urls.current()
	req := b.p.t.client.request(ctx, http.MethodGet, base, pathProbing, nil)
	req.Header = http.Header{} // probes are anonymous
	res, err := b.p.t.client.posts.RoundTrip(req)
	if err != nil {
		return probeReply{}, err
	}
	if res.StatusCode != http.StatusOK {
		return probeReply{}, responseError(res)
	}
	defer res.Body.Close()
	var reply probeReply
	data, err := io.ReadAll(io.LimitReader(res.Body, maxReplyBytes))
	if err != nil {
		return probeReply{}, err
	}
	return reply, json.Unmarshal(data, &reply)
}
