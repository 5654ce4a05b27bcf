//go:build linux

package runner

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"quoin.dev/quoin/internal/build"
)

// afterRecovery is the minimum time that the workload continues after a data loss. The plan cannot predict how long recovery takes.
const afterRecovery = 2 * time.Second

// prepareDataFaults sets up the gate and quoinutl if the plan has a fault that replaces data directories.
func (r *run) prepareDataFaults(ctx context.Context) (err error) {
	if !r.o.needsData() {
		return nil
	}
	r.gate = new(gate)
	r.world.HoldLoad = r.gate.hold
	r.world.Utl, err = r.companion(ctx, utlName, func() (string, error) {
		return build.Quoin(ctx, build.Spec{Package: build.Utl})
	})
	return err
}

var errHeld = errors.New("the lab has paused the workload")

// gate dials the workload's connections, so that a fault can disconnect all clients from the cluster. It does not cover the library clients
// of the "counters" workload, which dial by themselves.
type gate struct {
	mu    sync.Mutex // guards the fields below
	held  bool
	conns []net.Conn // opened since the last hold; some may be closed
}

func (g *gate) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held {
		return nil, errors.Join(errHeld, conn.Close())
	}
	g.conns = append(g.conns, conn)
	return conn, nil
}

// hold closes all connections and refuses new ones until resume is called.
func (g *gate) hold() (resume func()) {
	g.mu.Lock()
	conns := g.conns
	g.held, g.conns = true, nil
	g.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close() // its client may have closed it
	}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.held = false
	}
}
