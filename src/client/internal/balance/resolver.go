package balance

import (
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"
)

// Scheme is the scheme of gRPC targets that an Endpoints resolves.
const Scheme = "quoin-endpoints"

// serviceConfig selects this package's balancer and enables checks of each member's overall health.
const serviceConfig = `{"loadBalancingConfig":[{"` + Name + `":{}}],"healthCheckConfig":{"serviceName":""}}`

// Endpoints is the list of members of one client connection, as a gRPC resolver. It may change at any time.
type Endpoints struct {
	// Outage, if set, is called with true when connecting to each endpoint has failed while none was connected, and with
	// false when one is connected again. It must be set before the connection is made.
	Outage func(began bool)
	// Unresponsive, if set, is called with true when a member is abandoned, and with false when it answers again. NoProbes disables
	// that detection. Both must be set before the connection is made.
	Unresponsive func(member Endpoint, began bool)
	NoProbes     bool

	created time.Time
	count   atomic.Int64 // len(list)

	mu     sync.Mutex // guards the fields below; UpdateState is called without it
	list   []Endpoint
	cc     resolver.ClientConn
	failed []Attempt
	outage bool // the last value passed to Outage
}

// NewEndpoints returns a resolver that starts with the list.
func NewEndpoints(list []Endpoint) *Endpoints {
	e := &Endpoints{created: time.Now()}
	e.Set(list)
	return e
}

// CanMove reports whether a call could be moved to another member. It takes no lock.
func (e *Endpoints) CanMove() bool { return !e.NoProbes && e.Len() > 1 }

// Len returns the number of endpoints. It takes no lock.
func (e *Endpoints) Len() uint { return uint(e.count.Load()) }

// Target is what to give grpc.NewClient together with grpc.WithResolvers; it names the endpoints for log lines.
func (e *Endpoints) Target() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	names := make([]string, len(e.list))
	for i, m := range e.list {
		names[i] = m.Address
	}
	return (&url.URL{Scheme: Scheme, Path: "/" + strings.Join(names, ",")}).String()
}

func (e *Endpoints) anyTLS() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(e.list, func(m Endpoint) bool { return m.Security == TLS })
}

// Set replaces the list. Connections to members that stay are kept.
func (e *Endpoints) Set(list []Endpoint) {
	e.mu.Lock()
	e.list = list
	e.count.Store(int64(len(list)))
	e.mu.Unlock()
	e.publish()
}

// Build implements resolver.Builder.
func (e *Endpoints) Build(_ resolver.Target, cc resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	e.mu.Lock()
	e.cc = cc
	e.mu.Unlock()
	e.publish()
	return e, nil
}

// Scheme implements resolver.Builder.
func (e *Endpoints) Scheme() string { return Scheme }

// OverrideAuthority implements resolver.AuthorityOverrider: requests carry the name of the first endpoint.
func (e *Endpoints) OverrideAuthority(resolver.Target) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.list) == 0 {
		return "localhost"
	}
	return e.list[0].Authority
}

// ResolveNow implements resolver.Resolver. The list does not go stale, so there is nothing to do.
func (e *Endpoints) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (e *Endpoints) Close() {
	e.mu.Lock()
	e.cc = nil
	e.mu.Unlock()
}

func (e *Endpoints) publish() {
	e.mu.Lock()
	cc, list := e.cc, e.list
	e.mu.Unlock()
	if cc == nil {
		return
	}
	state := resolver.State{
		ServiceConfig: cc.ParseServiceConfig(serviceConfig),
		Attributes:    attributes.New(ownerKey{}, e),
	}
	for _, m := range list {
		// gRPC uses ServerName as the :authority of requests to this address.
		address := resolver.Address{Addr: m.dialTarget(), ServerName: m.Authority, Attributes: attributes.New(endpointKey{}, m)}
		state.Endpoints = append(state.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{address}})
	}
	// An error means that the connection has no use for the list any more; gRPC has logged why.
	_ = cc.UpdateState(state)
}

// Keys of attributes: the endpoint.Endpoint of an address, and the *Endpoints that a state comes from.
type (
	endpointKey struct{}
	ownerKey    struct{}
)
