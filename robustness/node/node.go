// Package node runs a process in isolation, in a container or a network namespace. Each node has an address that the lab and the
// other nodes can reach.
package node

import (
	"context"
	"net/netip"
	"os"

	"quoin.dev/quoin/internal/launch"
)

// Host creates nodes that can reach each other. Close stops and removes all nodes, and everything else that the host created.
type Host interface {
	// Name returns the kind of host: "containers" or "namespaces".
	Name() string
	// New creates a node with its own fixed address. It does not start a process.
	New(ctx context.Context, name string) (Node, error)
	Close() error
}

// Command is what a node runs. Its binary must be static.
type Command = launch.Command

// Node runs at most one process at a time. It is safe for concurrent use.
type Node interface {
	launch.Runner
	Name() string
	Addr() netip.Addr
	// NetNS opens the node's network namespace. The caller must close the file. A container gets a new namespace for each process.
	NetNS() (*os.File, error)
	// OnStart registers f to run at each start, after the network namespace exists and before the command runs. f must not retain or close
	// the file. If f returns an error, the start fails.
	OnStart(f func(netns *os.File) error)
}
