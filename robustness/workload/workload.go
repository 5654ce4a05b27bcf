// Package workload runs the lab's clients. They generate a seeded workload, and record their requests, responses and watch events.
//
// Clients use plain gRPC connections, without automatic retries or resumed watches, so that the record holds exactly what was sent and
// received. A client's next request depends only on the seed and on the responses that it has received.
package workload

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// stopGrace is how long calls in flight may continue after a workload is stopped. Then they are canceled.
	stopGrace = 5 * time.Second
	// drainTimeout bounds the wait for the event log watches to receive the last change.
	drainTimeout = 10 * time.Second
	// headTimeout bounds the request to one member for the revision of the last change.
	headTimeout = 2 * time.Second
)

// Target is a member that clients may connect to.
type Target struct {
	Name string
	// Endpoint is host:port.
	Endpoint string
}

// Options configure a workload. Targets and Recorder are required.
type Options struct {
	// Seed determines all random choices.
	Seed    uint64
	Targets []Target
	// TLS, if set, returns the TLS configuration for each new connection.
	TLS func() *tls.Config
	// Dial, if set, replaces the default dialer.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Clock returns the time since the start of the run. If it is nil, times are relative to the call of Start.
	Clock    func() time.Duration
	Recorder *Recorder
	// User and Password are the credentials of clients whose kind defines none. With authentication, they must be root's. If User is empty,
	// such clients do not authenticate.
	User, Password string
	// Patient gives all calls a long timeout. Otherwise some calls have timeouts that interrupt them in flight.
	Patient bool
	// WithoutLog omits the event log watches, which watch all keys on each member. Set it if another workload with the same recorder has
	// them.
	WithoutLog bool
	// Stretch multiplies the timeouts of calls, the time between them and lease TTLs, for a slow cluster. 0 means 1.
	Stretch int
}

func (o Options) stretch(d time.Duration) time.Duration { return d * time.Duration(max(o.Stretch, 1)) }

// Workload is a running set of clients. Its methods are safe for concurrent use.
type Workload struct {
	opts         Options
	acknowledged atomic.Int64
	// These contexts are canceled in order: load stops new calls, calls aborts those in flight, and lifetime stops the event log watches.
	load, calls, lifetime                   context.Context
	cancelLoad, cancelCalls, cancelLifetime context.CancelFunc
	clients, logs                           sync.WaitGroup
	stop                                    sync.Once
	loaded                                  atomic.Int64
	// last is the revision that the event log watches must reach. It is set before drain is closed.
	last  int64
	drain chan struct{}

	mu      sync.Mutex // guards the fields below
	targets []Target
	removed map[string]chan struct{} // closed when the target is removed
}

// Start starts a workload of the given kinds. Canceling ctx aborts it, and Stop shuts it down gracefully. The caller must call Stop in
// either case.
func Start(ctx context.Context, opts Options, kinds ...Kind) *Workload {
	w := newWorkload(ctx, opts)
	for _, t := range opts.Targets {
		w.AddTarget(t)
	}
	for _, k := range kinds {
		for i, f := range k.clientFuncs() {
			c := w.client(seedOf(opts.Seed, k.Name(), i))
			w.clients.Go(func() { c.run(f) })
		}
	}
	return w
}

func newWorkload(ctx context.Context, opts Options) *Workload {
	if opts.Clock == nil {
		start := time.Now()
		opts.Clock = func() time.Duration { return time.Since(start) }
	}
	w := &Workload{opts: opts, drain: make(chan struct{}), removed: map[string]chan struct{}{}}
	w.lifetime, w.cancelLifetime = context.WithCancel(ctx)
	w.calls, w.cancelCalls = context.WithCancel(w.lifetime)
	w.load, w.cancelLoad = context.WithCancel(w.calls)
	return w
}

// AddTarget makes another member available to the clients.
func (w *Workload) AddTarget(t Target) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.removed[t.Name] != nil {
		return
	}
	removed := make(chan struct{})
	w.targets, w.removed[t.Name] = append(w.targets, t), removed
	if w.opts.WithoutLog || w.load.Err() != nil {
		return
	}
	c := w.client(seedOf(w.opts.Seed, "log of "+t.Name, 0))
	c.target, c.pinned, c.calls = t, true, w.lifetime
	w.logs.Go(func() { c.run(func(c *client) { c.recordEventLog(removed) }) })
}

// RemoveTarget removes a target, such as a member that has left the cluster. It does not cancel calls in flight.
func (w *Workload) RemoveTarget(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if removed := w.removed[name]; removed != nil {
		close(removed)
		delete(w.removed, name)
		w.targets = slices.DeleteFunc(w.targets, func(t Target) bool { return t.Name == name })
	}
}

// Acknowledged returns the number of writes that have succeeded.
func (w *Workload) Acknowledged() int64 { return w.acknowledged.Load() }

// Loaded returns the time at which the last client stopped, or 0 before that. The event log watches run slightly longer.
func (w *Workload) Loaded() time.Duration { return time.Duration(w.loaded.Load()) }

// Stop stops the clients, waits for the event log watches to receive the last change, and closes them. It waits up to stopGrace for calls
// in flight. If members do not respond, it also waits up to headTimeout for each member, and then drainTimeout.
func (w *Workload) Stop() {
	w.stop.Do(func() {
		w.cancelLoad()
		abort := time.AfterFunc(w.opts.stretch(stopGrace), w.cancelCalls)
		w.clients.Wait()
		abort.Stop()
		w.loaded.Store(int64(w.opts.Clock()))
		if !w.opts.WithoutLog {
			w.last = w.head()
		}
		close(w.drain)
		abort = time.AfterFunc(drainTimeout+time.Second, w.cancelLifetime) // an open watch times out first, with errDrained
		w.logs.Wait()
		abort.Stop()
		w.cancelLifetime()
	})
}

// head returns the current revision from the first member that responds, or 0 if none does.
func (w *Workload) head() int64 {
	for _, t := range w.currentTargets() {
		c := w.client(seedOf(w.opts.Seed, "head", 0))
		c.target, c.pinned, c.calls, c.timeout = t, true, w.lifetime, headTimeout
		r, err := c.read(getRequest("head"))
		c.disconnect()
		if err == nil {
			return r.Header.Revision
		}
	}
	return 0
}

func (w *Workload) currentTargets() []Target {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.targets)
}

// otherTarget returns a random target other than exclude, unless there is no other.
func (w *Workload) otherTarget(random *rand.Rand, exclude string) Target {
	w.mu.Lock()
	defer w.mu.Unlock()
	var others []Target
	for _, t := range w.targets {
		if t.Name != exclude {
			others = append(others, t)
		}
	}
	switch {
	case len(others) > 0:
		return others[random.IntN(len(others))]
	case len(w.targets) > 0:
		return w.targets[0]
	default:
		return Target{}
	}
}
