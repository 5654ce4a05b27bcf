package balance

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// monitor runs the detector for a balancer: it sends the probes and keeps the timer. memberBalancer.mu guards all fields except
// the last two.
type monitor struct {
	detector detector
	timer    *time.Timer // nil until it is first needed

	wantDemand atomic.Bool // see plan
	probes     sync.WaitGroup
}

// link is the state of a member that lasts as long as one connection.
type link struct {
	*liveness
	prober *prober
	ctx    context.Context // of its probes
	close  context.CancelFunc
}

// openLink starts to track a member that has connected. A client trusts members for the first moments of its life, so that a
// one-shot command neither sends probes nor waits for them.
func (b *memberBalancer) openLink(m *member) {
	m.link = &link{liveness: newLiveness(b.owner.created, time.Since(m.dialed)), prober: newProber(m.conn)}
	m.link.ctx, m.link.close = context.WithCancel(context.Background())
}

func (m *member) closeLink() {
	if m.link != nil {
		m.link.close()
		m.link = nil
	}
}

// check runs the detector over the connected members, carries out its plan, and reports whether to hold new calls.
func (b *memberBalancer) check(now time.Time, connected []*member) (hold bool) {
	if b.owner.NoProbes {
		return false
	}
	states := make([]*liveness, len(connected))
	for i, m := range connected {
		m.link.busy, m.link.receivedBytes = !m.calls.empty(), m.receivedBytes.Load()
		states[i] = m.link.liveness
	}
	p := b.monitor.detector.step(now, states)
	b.monitor.wantDemand.Store(p.wantDemand)
	for _, m := range connected {
		if slices.Contains(p.probe, m.link.liveness) {
			b.probe(m.link)
		}
		if !m.link.busy && !m.calls.empty() {
			b.noteCall() // it was picked during the step, before wantDemand was set
		}
	}
	b.schedule(now, p.next)
	return p.hold
}

func (b *memberBalancer) probe(l *link) {
	b.monitor.probes.Go(func() {
		if l.prober.await(l.ctx) {
			b.update(func() { b.monitor.detector.answer(time.Now(), l.liveness) })
		}
	})
}

// schedule sets the timer to next, or stops it if that is zero.
func (b *memberBalancer) schedule(now, next time.Time) {
	switch t := b.monitor.timer; {
	case t == nil && next.IsZero():
	case t == nil:
		b.monitor.timer = time.AfterFunc(next.Sub(now), func() { b.update(func() {}) })
	case next.IsZero():
		t.Stop()
	default:
		t.Reset(next.Sub(now))
	}
}

// noteCall is called for every call that is picked or held. It must not block.
func (b *memberBalancer) noteCall() {
	if b.monitor.wantDemand.Load() && b.monitor.wantDemand.Swap(false) {
		go b.update(func() { b.monitor.detector.demand(time.Now()) })
	}
}

// evacuate reports changes of the abandoned members, and moves their calls if a fresh member can take them.
func (b *memberBalancer) evacuate(now time.Time, connected []*member) {
	anyFresh := slices.ContainsFunc(connected, func(m *member) bool { return m.link.fresh(now) })
	for _, m := range connected {
		// A new connection proves nothing until it is fresh.
		if abandoned := m.link.abandoned; abandoned != m.reported && (abandoned || m.link.fresh(now)) {
			m.reported = abandoned
			if b.owner.Unresponsive != nil {
				b.owner.Unresponsive(m.info.endpoint, abandoned)
			}
		}
		if m.link.abandoned && anyFresh {
			m.calls.move()
		}
	}
}
