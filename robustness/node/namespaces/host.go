//go:build linux

// Package namespaces runs nodes as plain processes, each in its own network namespace.
//
// The nodes are attached to a bridge. The bridge has its own namespace too, so the machine's packet filters, such as a container engine's,
// do not apply to it. A veth pair connects the lab to the bridge. All namespaces are anonymous, and every veth pair has an end in one of
// them. The kernel therefore removes everything, and kills the processes, when the lab exits, even after SIGKILL.
package namespaces

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"

	"quoin.dev/quoin/robustness/node"
	"quoin.dev/quoin/robustness/node/subnet"
)

// Host creates nodes in network namespaces. It needs root.
type Host struct {
	subnet   *subnet.Subnet
	bridgeNS *namespace // contains the bridge

	mu        sync.Mutex // guards the fields below
	nodes     []*process
	allocated int // addresses handed out, including those of nodes whose creation failed; they are never reused
	closed    bool
}

var _ node.Host = (*Host)(nil)

// Interface names. The nodes and the bridge have their own namespaces, so their interface names cannot collide.
const (
	linkPrefix = "quoin-n" // followed by the subnet number; the lab's end of its veth pair
	bridgeName = "bridge"
	nodeLink   = "eth0"
	firstPort  = "lab"
)

// Check returns an error if this machine cannot run a Host.
func Check() error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	s, err := newNamespace()
	if err != nil {
		return err
	}
	return s.close()
}

// New creates a host with its own subnet.
func New() (*Host, error) {
	if err := Check(); err != nil {
		return nil, err
	}
	claimed, err := subnet.Claim()
	if err != nil {
		return nil, err
	}
	h := &Host{subnet: claimed}
	if err := h.connect(); err != nil {
		return nil, errors.Join(fmt.Errorf("host with subnet %s: %w", claimed.Prefix(), err), h.Close())
	}
	return h, nil
}

// connect creates the bridge and attaches the lab to it.
func (h *Host) connect() error {
	if err := removeLink(h.link()); err != nil {
		return err
	}
	lab, err := os.Open(threadNetNSPath)
	if err != nil {
		return err
	}
	defer lab.Close()
	if h.bridgeNS, err = newNamespace(); err != nil {
		return err
	}
	err = h.bridgeNS.do(func() error {
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: bridgeName}}
		if err := netlink.LinkAdd(bridge); err != nil {
			return fmt.Errorf("add bridge: %w", err)
		}
		if err := netlink.LinkSetUp(bridge); err != nil {
			return fmt.Errorf("set up bridge: %w", err)
		}
		return addVethPair(firstPort, h.link(), lab)
	})
	if err != nil {
		return err
	}
	return setUpLink(h.link(), netip.PrefixFrom(h.subnet.Lab(), h.subnet.Prefix().Bits()))
}

func (h *Host) link() string { return fmt.Sprint(linkPrefix, h.subnet.N) }

// Name returns "namespaces".
func (h *Host) Name() string { return "namespaces" }

// Lab returns the address at which nodes reach the lab.
func (h *Host) Lab() netip.Addr { return h.subnet.Lab() }

// New creates a node and its network namespace, which exists until Close.
func (h *Host) New(_ context.Context, name string) (node.Node, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, fmt.Errorf("new node %s: the host is closed", name)
	}
	addr, err := h.subnet.Node(h.allocated)
	if err != nil {
		return nil, fmt.Errorf("new node %s: %w", name, err)
	}
	h.allocated++
	s, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("new node %s: %w", name, err)
	}
	port := fmt.Sprint("port", h.allocated)
	err = h.bridgeNS.do(func() error { return addVethPair(port, nodeLink, s.netns) })
	if err == nil {
		err = s.do(func() error {
			if err := setUpLink("lo", netip.Prefix{}); err != nil {
				return err
			}
			return setUpLink(nodeLink, netip.PrefixFrom(addr, h.subnet.Prefix().Bits()))
		})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("new node %s: %w", name, err), s.close())
	}
	p := newProcess(name, addr, s)
	h.nodes = append(h.nodes, p)
	return p, nil
}

// Close kills all processes and removes the nodes and the bridge. It is idempotent.
func (h *Host) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	h.closed = true
	var errs []error
	for _, p := range h.nodes {
		errs = append(errs, p.close())
	}
	// The kernel destroys a namespace asynchronously. Remove the link now, so that the subnet can be reused.
	errs = append(errs, removeLink(h.link()))
	if h.bridgeNS != nil {
		errs = append(errs, h.bridgeNS.close())
	}
	h.subnet.Release()
	return errors.Join(errs...)
}

// Clean removes any links left behind by labs that are no longer running.
func Clean() error {
	links, err := netlink.LinkList()
	if err != nil {
		return fmt.Errorf("clean network links: %w", err)
	}
	var errs []error
	for _, l := range links {
		var n int
		name := l.Attrs().Name
		if _, err := fmt.Sscanf(strings.TrimPrefix(name, linkPrefix), "%d", &n); err == nil && strings.HasPrefix(name, linkPrefix) {
			errs = append(errs, subnet.Unclaimed(n, func() error { return removeLink(name) }))
		}
	}
	return errors.Join(errs...)
}
