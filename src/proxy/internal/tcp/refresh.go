package tcp

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"
)

const (
	// resolveEvery is the time between DNS lookups while nothing fails.
	resolveEvery = 10 * time.Second
	// resolvePause is the minimum time between DNS lookups, however many connections fail.
	resolvePause = time.Second
	// tick bounds the delay of a due health check.
	tick = time.Second
)

// refreshLoop keeps the pool up to date until ctx ends.
func (g *Gateway) refreshLoop(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	clock := time.NewTicker(min(tick, g.o.RetryDelay))
	defer clock.Stop()
	var (
		resolved = time.Now()
		waiting  []chan struct{}  // connections that have tried every member
		soon     <-chan time.Time // fires when their DNS lookup is due
	)
	update := func() {
		g.update(ctx)
		resolved = time.Now()
		for _, done := range waiting {
			close(done)
		}
		waiting, soon = nil, nil
	}
	for {
		for _, m := range g.pool.due(g.o.RetryDelay) {
			checks.Go(func() {
				defer g.pool.checked(m)
				_ = g.check(ctx, m) // check records and logs the result
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-clock.C:
			if time.Since(resolved) >= min(resolveEvery, g.o.RetryDelay) {
				update()
			}
		case done := <-g.lookups:
			if waiting = append(waiting, done); soon == nil {
				soon = time.After(min(resolvePause, g.o.RetryDelay) - time.Since(resolved))
			}
		case <-soon:
			update()
		}
	}
}

// update refreshes the members from DNS. It keeps them if the lookup fails.
func (g *Gateway) update(ctx context.Context) {
	found, err := g.resolve(ctx)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		g.sampledLog.Warn("failed to look up members in DNS; keeping the current endpoints", zap.Error(err))
		return
	}
	var others []address
	skipped := map[netip.AddrPort]bool{}
	for _, a := range found {
		if !g.self.is(a.addr) {
			others = append(others, a)
			continue
		}
		skipped[a.addr] = true
		if !g.skipped[a.addr] {
			g.log.Warn("ignoring an endpoint that points to this gateway", zap.Stringer("endpoint", a), zap.Stringer("address", a.addr))
		}
	}
	g.skipped = skipped
	if g.pool.replace(others) {
		g.log.Info("endpoints changed", zap.Strings("endpoints", g.pool.names()))
	}
}

// lookUp asks refreshLoop for a DNS lookup and waits for it.
func (g *Gateway) lookUp(ctx context.Context) {
	done := make(chan struct{})
	select {
	case g.lookups <- done:
	case <-ctx.Done():
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}
