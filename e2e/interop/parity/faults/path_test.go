package faults

import (
	"errors"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/link"
)

const probeInterval = time.Second

// openPaths returns the clients' endpoints. The first one leads to the victim.
func (r *run) openPaths() (endpoints []string) {
	if r.endpoints == "balancer" {
		return []string{r.relay(r.balance())}
	}
	n, err := strconv.Atoi(r.endpoints)
	must(r.t, err)
	for _, m := range r.members[:n] {
		endpoint := m.Endpoint
		if r.roundTrip > 0 {
			endpoint = r.relay(func() (net.Conn, error) { return net.Dial("tcp", m.Endpoint) })
		}
		endpoints = append(endpoints, endpoint)
	}
	return endpoints
}

func (r *run) relay(dial func() (net.Conn, error)) string {
	address := lab.FreeAddress(r.t)
	go (&link.Link{RoundTrip: r.roundTrip, Dial: dial}).Serve(r.ctx, lab.Listen(r.t, address))
	return address
}

// balance returns a function that connects to the ready members in turn. As with a Kubernetes Service, established connections stay.
func (r *run) balance() func() (net.Conn, error) {
	unready := make([]atomic.Bool, len(r.members))
	for i, m := range r.members {
		go func() {
			for sleep.For(r.ctx, probeInterval) == nil {
				unready[i].Store(r.probe(m) != nil)
			}
		}()
	}
	var turns atomic.Int64
	return func() (net.Conn, error) {
		var ready []string
		for i, m := range r.members {
			if !unready[i].Load() {
				ready = append(ready, m.Endpoint)
			}
		}
		if len(ready) == 0 {
			return nil, errors.New("no member is ready")
		}
		return net.Dial("tcp", ready[int(turns.Add(1)-1)%len(ready)])
	}
}
