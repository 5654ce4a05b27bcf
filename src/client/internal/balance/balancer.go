// Package balance spreads the requests of a client over the healthy members among its endpoints.
//
// A connected member has one of three ranks, best first: healthy; healthy, but a request to it failed recently; not serving
// according to grpc.health.v1. Requests go round robin over the best non-empty rank. So the client avoids a failing member
// immediately, but still uses it if there is no other: an operator must be able to query an unhealthy member.
package balance

import (
	"errors"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
	_ "google.golang.org/grpc/health" // lets gRPC ask members for their health
	"google.golang.org/grpc/resolver"

	"quoin.dev/client/internal/endpoint"
)

// Name is the policy's name in a service config.
const Name = "quoin_endpoints"

func init() { balancer.Register(builder{}) }

type builder struct{}

func (builder) Name() string { return Name }

func (builder) Build(cc balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return &memberBalancer{cc: cc, members: map[endpoint.Endpoint]*member{}}
}

// memberBalancer is the state of one client connection. gRPC calls its methods and listeners one at a time.
type memberBalancer struct {
	cc      balancer.ClientConn
	owner   *Endpoints          // receives the list of unreachable members
	order   []endpoint.Endpoint // keys of members, as the resolver lists them
	members map[endpoint.Endpoint]*member
	removed []*member // removed members whose streams have not been notified yet
}

// member is one endpoint. All fields except failures belong to the goroutine that gRPC calls the balancer from.
type member struct {
	conn     balancer.SubConn
	state    connectivity.State // stays TransientFailure through reconnects, until Ready
	since    time.Time          // when it was added or last left Ready
	failure  error              // of the last attempt to connect
	healthy  bool
	failures failureTracker
	info     memberInfo
}

var errNoEndpoints = errors.New("no endpoints are configured")

// UpdateClientConnState implements balancer.Balancer.
func (b *memberBalancer) UpdateClientConnState(s balancer.ClientConnState) error {
	b.owner, _ = s.ResolverState.Attributes.Value(ownerKey{}).(*Endpoints)
	listed := map[endpoint.Endpoint]bool{}
	b.order = b.order[:0]
	for _, e := range s.ResolverState.Endpoints {
		for _, a := range e.Addresses {
			key, _ := a.Attributes.Value(endpointKey{}).(endpoint.Endpoint)
			if listed[key] {
				continue
			}
			listed[key] = true
			b.order = append(b.order, key)
			if _, ok := b.members[key]; !ok {
				if err := b.add(key, a); err != nil {
					return err
				}
			}
		}
	}
	for key := range b.members {
		if !listed[key] {
			b.remove(key)
		}
	}
	b.publish()
	return nil
}

func (b *memberBalancer) add(key endpoint.Endpoint, a resolver.Address) error {
	m := &member{state: connectivity.Connecting, since: time.Now(), info: memberInfo{key, make(chan struct{})}}
	//lint:ignore SA1019 the notice is about more than one address per connection; there is no other way to make one
	conn, err := b.cc.NewSubConn([]resolver.Address{a}, balancer.NewSubConnOptions{
		StateListener: func(s balancer.SubConnState) { b.connectivityChanged(m, s) },
	})
	if err != nil {
		return err
	}
	m.conn = conn
	m.failures.now = time.Now
	b.members[key] = m
	conn.Connect()
	return nil
}

func (b *memberBalancer) remove(key endpoint.Endpoint) {
	b.members[key].conn.Shutdown()
	b.removed = append(b.removed, b.members[key])
	delete(b.members, key)
}

func (b *memberBalancer) connectivityChanged(m *member, s balancer.SubConnState) {
	if m.state == connectivity.Ready && s.ConnectivityState != connectivity.Ready {
		m.since, m.failure = time.Now(), nil
	}
	switch s.ConnectivityState {
	case connectivity.Shutdown:
		return
	case connectivity.Idle:
		// The connection closed or a backoff expired. Reconnect without waiting for a request.
		m.conn.Connect()
	case connectivity.Ready:
		m.failures.clear()
		m.healthy = false // until the health check passes; meanwhile it is used only if no member is healthy
		m.conn.RegisterHealthListener(func(s balancer.SubConnState) {
			m.healthy = s.ConnectivityState == connectivity.Ready
			b.publish()
		})
	case connectivity.TransientFailure:
		m.failure = s.ConnectionError
	}
	if m.state != connectivity.TransientFailure || s.ConnectivityState == connectivity.Ready {
		m.state = s.ConnectivityState
	}
	b.publish()
}

// publish gives gRPC the aggregate state and a picker over the connected members.
func (b *memberBalancer) publish() {
	var p picker
	whole, err := connectivity.TransientFailure, errNoEndpoints
	for _, key := range b.order {
		m := b.members[key]
		switch m.state {
		case connectivity.Ready:
			whole = connectivity.Ready
			c := candidate{m.conn, &m.failures, m.failures.done, &m.info}
			if m.healthy {
				p.healthy = append(p.healthy, c)
			} else {
				p.unhealthy = append(p.unhealthy, c)
			}
		case connectivity.TransientFailure:
			if m.failure != nil {
				err = m.failure
			}
		default:
			if whole != connectivity.Ready {
				whole = connectivity.Connecting
			}
		}
	}
	p.start()
	b.report(whole == connectivity.Ready)
	switch whole {
	case connectivity.Ready:
		b.cc.UpdateState(balancer.State{ConnectivityState: whole, Picker: &p})
		for _, m := range b.removed {
			close(m.info.removed)
		}
		b.removed = nil
	case connectivity.Connecting:
		b.cc.UpdateState(balancer.State{ConnectivityState: whole, Picker: errPicker{balancer.ErrNoSubConnAvailable}})
	default:
		b.cc.UpdateState(balancer.State{ConnectivityState: whole, Picker: errPicker{err}})
	}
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
	if b.owner != nil {
		b.owner.setFailed(failed)
	}
}

// ResolverError implements balancer.Balancer. The list of endpoints is set by the user and cannot fail to resolve.
func (b *memberBalancer) ResolverError(error) {}

// UpdateSubConnState implements balancer.Balancer; state changes come to the listener of each member instead.
func (b *memberBalancer) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}

// ExitIdle implements balancer.Balancer.
func (b *memberBalancer) ExitIdle() {
	for _, m := range b.members {
		m.conn.Connect()
	}
}

// Close implements balancer.Balancer. gRPC shuts the connections down itself.
func (b *memberBalancer) Close() {}
