//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// Dial connects from the node's network namespace. The address must be an IP address and a port.
func (n *Node) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	// A name would be resolved on another thread, outside of the namespace.
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, err
	}
	init, err := n.init()
	if err != nil {
		return nil, err
	}
	var conn net.Conn
	err = inNetwork(init.proc("ns/net"), func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// inNetwork calls f on a thread in a network namespace. Sockets stay in the namespace in which they were created.
func inNetwork(namespace string, f func() error) error {
	file, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer file.Close()
	done := make(chan error, 1)
	go func() {
		// The thread stays locked, so the runtime discards it with the goroutine.
		runtime.LockOSThread()
		if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("enter %s: %w", namespace, err)
			return
		}
		done <- f()
	}()
	return <-done
}

// Command returns a command that uses the node's network, but the files and the environment of this process.
func (n *Node) Command(ctx context.Context, binary string, args ...string) (*exec.Cmd, error) {
	init, err := n.init()
	if err != nil {
		return nil, err
	}
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + init.proc("ns/net"), "--", binary}, args...)...), nil
}
