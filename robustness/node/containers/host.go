// Package containers runs nodes as containers. It builds their images from static binaries and pulls nothing.
//
// A container's entry point is the gate, which execs the node's binary when the lab tells it to. The container is kept after its process
// exits, and is restarted for the next one. It is recreated only if the binary or the directories change.
package containers

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	networks "github.com/testcontainers/testcontainers-go/network"
	"golang.org/x/sync/errgroup"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/node"
	"quoin.dev/quoin/robustness/node/subnet"
)

// Host creates nodes on one network of the container engine.
type Host struct {
	subnet   *subnet.Subnet
	provider *testcontainers.DockerProvider
	network  *testcontainers.DockerNetwork
	images   *images
	dir      string // contains the gates' sockets

	mu     sync.Mutex // guards the fields below
	nodes  []*container
	closed bool
}

var _ node.Host = (*Host)(nil)

// New creates a host with its own subnet. It first removes what crashed labs have left behind.
func New(ctx context.Context) (*Host, error) {
	if err := Check(ctx); err != nil {
		return nil, err
	}
	if err := Clean(ctx); err != nil {
		return nil, err
	}
	gate, err := build.Static(ctx, build.Spec{Package: "quoin.dev/quoin/robustness/node/containers/gate"})
	if err != nil {
		return nil, err
	}
	claimed, err := subnet.Claim()
	if err != nil {
		return nil, err
	}
	h := &Host{subnet: claimed}
	if err := h.connect(ctx, gate); err != nil {
		return nil, errors.Join(fmt.Errorf("host with subnet %s: %w", claimed.Prefix(), err), h.Close())
	}
	return h, nil
}

func (h *Host) connect(ctx context.Context, gate string) (err error) {
	if h.dir, err = os.MkdirTemp("", "quoin-lab-"); err != nil { // short, because the length of a socket path is limited
		return err
	}
	if h.provider, err = connect(ctx); err != nil {
		return err
	}
	h.images = newImages(h.provider, gate)
	h.network, err = networks.New(ctx, networks.WithLabels(h.labels()), networks.WithIPAM(&network.IPAM{
		Config: []network.IPAMConfig{{Subnet: h.subnet.Prefix(), Gateway: h.subnet.Lab()}},
	}))
	return err
}

func (h *Host) labels() map[string]string { return map[string]string{label: fmt.Sprint(h.subnet.N)} }

// Name returns "containers".
func (h *Host) Name() string { return "containers" }

// Lab returns the address at which nodes reach the lab.
func (h *Host) Lab() netip.Addr { return h.subnet.Lab() }

// New creates a node. Its container is created at the first start.
func (h *Host) New(_ context.Context, name string) (node.Node, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, fmt.Errorf("new node %s: the host is closed", name)
	}
	addr, err := h.subnet.Node(len(h.nodes))
	if err != nil {
		return nil, fmt.Errorf("new node %s: %w", name, err)
	}
	dir := filepath.Join(h.dir, fmt.Sprint(len(h.nodes)))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, fmt.Errorf("new node %s: %w", name, err)
	}
	c := newContainer(h, name, addr, dir)
	h.nodes = append(h.nodes, c)
	return c, nil
}

// closeTimeout bounds Close.
const closeTimeout = time.Minute

// Close kills and removes all containers, and removes the network. It keeps the images. It is idempotent.
func (h *Host) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	h.closed = true
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	var group errgroup.Group
	for _, c := range h.nodes {
		group.Go(func() error { return c.close(ctx) })
	}
	errs := []error{group.Wait()}
	if h.network != nil {
		errs = append(errs, h.network.Remove(ctx))
	}
	if h.provider != nil {
		errs = append(errs, h.provider.Close())
	}
	h.subnet.Release()
	if h.dir != "" {
		errs = append(errs, os.RemoveAll(h.dir))
	}
	return errors.Join(errs...)
}
