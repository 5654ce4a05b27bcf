package main

import (
	"errors"
	"fmt"
	"net"

	"github.com/coreos/go-systemd/v22/activation"
)

// systemdSockets returns the listeners passed by socket activation, if any. Call it only once, because it unsets the environment
// variables.
func systemdSockets() ([]net.Listener, error) {
	var open []net.Listener
	for _, f := range activation.Files(true) {
		l, err := net.FileListener(f)
		_ = f.Close() // the listener has a descriptor of its own
		if err != nil {
			for _, l := range open {
				err = errors.Join(err, l.Close())
			}
			return nil, fmt.Errorf("systemd: %s is not a listening stream socket: %w", f.Name(), err)
		}
		if unix, ok := l.(*net.UnixListener); ok {
			unix.SetUnlinkOnClose(false) // the manager owns the socket file and keeps listening
		}
		open = append(open, l)
	}
	return open, nil
}
