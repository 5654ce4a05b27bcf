//go:build linux

package runner

import (
	"context"
	"os"

	"quoin.dev/quoin/robustness/clockfault"
	"quoin.dev/quoin/robustness/netfault"
	"quoin.dev/quoin/robustness/node"
)

// faultyHost creates nodes that support network faults and, if clock is set, clock faults. clock returns the path of a node's clock file.
type faultyHost struct {
	node.Host
	net   *netfault.Net
	clock func(name string) (file string, err error)
}

// New creates a node, and attaches it to the network each time it starts a process.
func (h *faultyHost) New(ctx context.Context, name string) (node.Node, error) {
	n, err := h.Host.New(ctx, name)
	if err != nil {
		return nil, err
	}
	n.OnStart(func(netns *os.File) error { return h.net.Attach(name, n.Addr(), netns) })
	if h.clock == nil {
		return n, nil
	}
	file, err := h.clock(name)
	return &clockedNode{n, file}, err
}

// clockedNode is a node whose processes read a clock file.
type clockedNode struct {
	node.Node
	file string
}

// Start starts a process that uses the node's clock file.
func (n *clockedNode) Start(ctx context.Context, c node.Command) error {
	c.Env = append(c.Env, clockfault.Variable+"="+n.file)
	return n.Node.Start(ctx, c)
}
