// Package balance spreads the requests of a client over the healthy members among its endpoints.
//
// A connected member has one of four ranks, best first: fresh, which means that it has just answered a probe; healthy; not serving
// according to grpc.health.v1; abandoned, because it alone does not answer (detector.go). Requests go round robin over the best
// non-empty rank, and skip members whose requests failed recently (failures.go). So the client avoids a failing member, but still uses
// it if there is no other: an operator must be able to query an unhealthy member.
package balance

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/connectivity"
	_ "google.golang.org/grpc/health" // lets gRPC ask members for their health
	"google.golang.org/grpc/resolver"
)

// Name is the policy's name in a service config.
const Name = "quoin_endpoints"

func init() { balancer.Register(builder{}) }

type builder struct{}

func (builder) Name() string { return Name }

func (builder) Build(cc balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return &memberBalancer{cc: cc, owner: NewEndpoints(nil), members: map[Endpoint]*member{}}
}

// memberBalancer is the state of one client connection. gRPC, the monitor's timer and its probes change it, all through update.
type memberBalancer struct {
	cc balancer.ClientConn

	mu      sync.Mutex // guards the fields below; Pick never takes it
	owner   *Endpoints // receives the list of unreachable members
	order   []Endpoint // keys of members, as the resolver lists them
	members map[Endpoint]*member
	removed []*member // removed members whose streams have not been notified yet
	picker  *picker   // the current one; nil while no member is connected
	monitor monitor
	closed  bool
}

// member is one endpoint.
type member struct {
	// Pickers use these fields, which are constant or synchronize themselves.
	conn          balancer.SubConn
	info          memberInfo
	failures      failureTracker
	done          func(balancer.DoneInfo) // failures.done, allocated once rather than per request
	calls         callSet
	receivedBytes atomic.Uint64

	// memberBalancer.mu guards these.
	state    connectivity.State // stays TransientFailure through reconnects, until Ready
	since    time.Time          // when it was added or last left Ready
	dialed   time.Time          // when the last attempt to connect began
	failure  error              // of the last attempt to connect
	link     *link              // nil unless state is Ready
	reported bool               // the last value passed to Endpoints.Unresponsive
}

var errNoEndpoints = errors.New("no endpoints are configured")

// update changes the state and publishes the result.
func (b *memberBalancer) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		change()
		b.publish()
	}
}

// UpdateClientConnState implements balancer.Balancer.
func (b *memberBalancer) UpdateClientConnState(s balancer.ClientConnState) (err error) {
	b.update(func() { err = b.setEndpoints(s.ResolverState) })
	return err
}

func (b *memberBalancer) setEndpoints(s resolver.State) error {
	if owner, ok := s.Attributes.Value(ownerKey{}).(*Endpoints); ok {
		b.owner = owner
	}
	listed := map[Endpoint]bool{}
	b.order = b.order[:0]
	for _, e := range s.Endpoints {
		for _, a := range e.Addresses {
			key, _ := a.Attributes.Value(endpointKey{}).(Endpoint)
			if listed[key] {
				continue
			}
			if _, ok := b.members[key]; !ok {
				if err := b.add(key, a); err != nil {
					return err
				}
			}
			listed[key] = true
			b.order = append(b.order, key)
		}
	}
	for key := range b.members {
		if !listed[key] {
			b.remove(key)
		}
	}
	return nil
}

func (b *memberBalancer) add(key Endpoint, a resolver.Address) error {
	now := time.Now()
	m := &member{state: connectivity.Connecting, since: now, dialed: now, info: memberInfo{key, make(chan struct{})}}
	m.failures.now, m.done = time.Now, m.failures.done
	a.Attributes = a.Attributes.WithValue(receivedKey{}, &m.receivedBytes)
	//lint:ignore SA1019 the notice is about more than one address per connection; there is no other way to make one
	conn, err := b.cc.NewSubConn([]resolver.Address{a}, balancer.NewSubConnOptions{
		StateListener: func(s balancer.SubConnState) { b.update(func() { b.connectivityChanged(m, s) }) },
	})
	if err != nil {
		return err
	}
	m.conn = conn
	b.members[key] = m
	conn.Connect()
	return nil
}

func (b *memberBalancer) remove(key Endpoint) {
	m := b.members[key]
	m.closeLink()
	m.conn.Shutdown()
	b.removed = append(b.removed, m)
	delete(b.members, key)
}

func (b *memberBalancer) connectivityChanged(m *member, s balancer.SubConnState) {
	if b.members[m.info.endpoint] != m || s.ConnectivityState == connectivity.Shutdown {
		return
	}
	m.closeLink()
	if m.state == connectivity.Ready && s.ConnectivityState != connectivity.Ready {
		m.since, m.failure = time.Now(), nil
	}
	switch s.ConnectivityState {
	case connectivity.Idle:
		// The connection closed or a backoff expired. Reconnect without waiting for a request.
		m.conn.Connect()
	case connectivity.Connecting:
		m.dialed = time.Now()
	case connectivity.Ready:
		m.failures.clear()
		b.openLink(m) // unhealthy until the health check passes
		link := m.link
		m.conn.RegisterHealthListener(func(s balancer.SubConnState) {
			b.update(func() { link.healthy = s.ConnectivityState == connectivity.Ready })
		})
	case connectivity.TransientFailure:
		m.failure = s.ConnectionError
	}
	if m.state != connectivity.TransientFailure || s.ConnectivityState == connectivity.Ready {
		m.state = s.ConnectivityState
	}
}

// publish gives gRPC the aggregate state and a picker.
func (b *memberBalancer) publish() {
	var connected []*member
	for _, key := range b.order {
		if m := b.members[key]; m.link != nil {
			connected = append(connected, m)
		}
	}
	now := time.Now()
	hold := b.check(now, connected)
	b.report(len(connected) > 0)
	if len(connected) == 0 {
		b.picker = nil
		b.cc.UpdateState(b.disconnectedState())
		return
	}
	var members []*member
	if !hold {
		members = best(now, connected)
	}
	// A new picker also makes gRPC retry the calls that wait: those that are held, and those whose connection was not ready after all.
	p := newPicker(members, b.noteCall)
	if b.picker != nil && slices.Equal(members, b.picker.members) {
		p = b.picker // keep its place in the round
	}
	b.picker = p
	b.cc.UpdateState(balancer.State{ConnectivityState: connectivity.Ready, Picker: p})
	for _, m := range b.removed {
		close(m.info.removed)
	}
	b.removed = nil
	b.evacuate(now, connected)
}

// disconnectedState is the state while no member is connected. Requests wait for the next picker, and fail with this
// picker's error if their context is done first.
func (b *memberBalancer) disconnectedState() balancer.State {
	err := errNoEndpoints
	for _, key := range b.order {
		switch m := b.members[key]; {
		case m.state != connectivity.TransientFailure:
			return balancer.State{ConnectivityState: connectivity.Connecting, Picker: base.NewErrPicker(balancer.ErrNoSubConnAvailable)}
		case m.failure != nil:
			err = m.failure
		}
	}
	return balancer.State{ConnectivityState: connectivity.TransientFailure, Picker: base.NewErrPicker(err)}
}

// report gives the owner the unreachable members, or an empty list if any member is connected.
func (b *memberBalancer) report(connected bool) {
	var failed []Attempt
	if !connected {
		for _, key := range b.order {
			m := b.members[key]
			failed = append(failed, Attempt{Endpoint: key, Since: m.since, Err: m.failure})
		}
	}
	b.owner.setFailed(failed)
}

// ResolverError implements balancer.Balancer. The list of endpoints is set by the user and cannot fail to resolve.
func (b *memberBalancer) ResolverError(error) {}

// UpdateSubConnState implements balancer.Balancer; state changes come to the listener of each member instead.
func (b *memberBalancer) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}

// ExitIdle implements balancer.Balancer.
func (b *memberBalancer) ExitIdle() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.members {
		m.conn.Connect()
	}
}

// Close implements balancer.Balancer. gRPC shuts the connections down itself.
func (b *memberBalancer) Close() {
	defer b.monitor.probes.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.schedule(time.Time{}, time.Time{})
	for _, m := range b.members {
		m.closeLink()
	}
}
