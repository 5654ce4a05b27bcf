// Package node runs a process in isolation, in a container or a network namespace. Each node has an address that the lab and the
// other nodes can reach.
package node

import (
	"context"
	"net/netip"
	"os"

	"quoin.dev/quoin/internal/launch"
)

// Host makes nodes that reach each other. Close ends and removes them all, and whatever else the host has made.
type Host interface {
	// Name is that of its kind: containers or namespaces.
	Name() string
	// New makes a node with an address of its own, which it keeps; nothing runs on it yet.
	New(ctx context.Context, name string) (Node, error)
	Close() error
}

// Command is what a node runs. Its binary must be static.
type Command = launch.Command

// Node runs at most one process at a time. Its methods may be called from many goroutines.
type Node interface {
	launch.Runner
	Name() string
	Addr() netip.Addr
	// NetNS opens the network namespace. That of a container is a new one with each process; the caller closes it.
	NetNS() (*os.File, error)
	// OnStart calls f for each start, when the network namespace is there and the program does not run yet. The file is not f's to
	// keep or to close. An error of f is one of the start.
	OnStart(f func(netns *os.File) error)
}
