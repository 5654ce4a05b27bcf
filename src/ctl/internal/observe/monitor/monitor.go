// Package monitor polls the health and the metrics of a cluster while somebody asks for them.
package monitor

import (
	"cmp"
	"context"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
)

const (
	roundInterval  = time.Second
	scrapeInterval = 2 * time.Second
	// maxAge is the age of the oldest state that Next returns.
	maxAge = 2 * time.Second
	// linger is how long polling continues after the last call of Next, so that loading a page leaves no gap in the charts.
	linger = 5 * time.Second
)

// State is the result of one round. Callers share its maps and slices and must not change them.
type State struct {
	// Time is when the round ended.
	Time time.Time
	// Report is valid only if Err is nil.
	Report diagnosis.Report
	// Err says why the cluster cannot be judged.
	Err error
	// Certificates holds the expiry of each member's serving certificate, by member ID.
	Certificates map[uint64]time.Time
	// Charts always holds request rates, request latency, disk latency and watch events, in this order.
	Charts []Chart
	// NoMetrics has a line "name: why" for each member whose /metrics is unreachable.
	NoMetrics []string
}

// Monitor is safe for concurrent use. One goroutine probes and another one scrapes, so metrics never delay the verdict.
type Monitor struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // tells the probing goroutine that Next was called

	mu        sync.Mutex // guards the fields below
	state     State
	changed   chan struct{} // closed and replaced when state changes
	asked     time.Time     // when a caller last looked at state
	history   history
	noMetrics []string
}

// New returns a monitor that connects at the first call of Next. timeout limits each request. For command, see diagnosis.Facts.
func New(cfg client.Config, timeout time.Duration, command func(endpoint string, exact bool, args ...string) string) *Monitor {
	ctx, cancel := context.WithCancel(cmp.Or(cfg.Context, context.Background()))
	cfg.Context = ctx
	m := newMonitor(cancel)
	m.running.Go(func() {
		p := probe.New(cfg, timeout)
		defer p.Close()
		m.poll(ctx, func() State {
			facts, err := p.Facts()
			if err != nil {
				return State{Err: err}
			}
			facts.Command = command
			return State{Report: diagnosis.Judge(facts), Certificates: p.Certificates(facts.Members)}
		})
	})
	m.running.Go(func() { m.scrape(ctx, newScraper(cfg)) })
	return m
}

func newMonitor(cancel context.CancelFunc) *Monitor {
	return &Monitor{cancel: cancel, wake: make(chan struct{}, 1), changed: make(chan struct{})}
}

// Close stops polling and closes the connections. No further state follows, so Next then waits for its context.
func (m *Monitor) Close() {
	m.cancel()
	m.running.Wait()
}

// Next returns a state that is later than after and at most 2 seconds old. It fails only with the error of ctx.
func (m *Monitor) Next(ctx context.Context, after time.Time) (State, error) {
	for {
		m.mu.Lock()
		state, changed := m.state, m.changed
		m.asked = time.Now()
		m.mu.Unlock()
		select {
		case m.wake <- struct{}{}:
		default:
		}
		if state.Time.After(after) && time.Since(state.Time) <= maxAge {
			return state, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return State{}, ctx.Err()
		}
	}
}

func (m *Monitor) wanted() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.asked) < linger
}

func (m *Monitor) poll(ctx context.Context, round func() State) {
	for ctx.Err() == nil {
		if !m.wanted() {
			await(ctx, m.wake)
			continue
		}
		next := time.After(roundInterval)
		if state := round(); ctx.Err() == nil {
			m.publish(state)
		}
		await(ctx, next)
	}
}

func (m *Monitor) publish(state State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	state.Time, state.NoMetrics = time.Now(), m.noMetrics
	state.Charts = m.history.recent(state.Time).charts()
	m.state = state
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *Monitor) scrape(ctx context.Context, s *scraper) {
	for ctx.Err() == nil {
		m.mu.Lock()
		state, changed := m.state, m.changed
		m.mu.Unlock()
		if state.Time.IsZero() || !m.wanted() {
			await(ctx, changed)
			continue
		}
		now, next := time.Now(), time.After(scrapeInterval)
		total, failures := s.scrape(ctx, state.Report.Members)
		m.mu.Lock()
		m.history, m.noMetrics = m.history.add(now, total), failures
		m.mu.Unlock()
		await(ctx, next)
	}
}

func await[T any](ctx context.Context, event <-chan T) {
	select {
	case <-event:
	case <-ctx.Done():
	}
}
