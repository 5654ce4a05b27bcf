package main

import (
	"errors"
	"fmt"
	"net"
	"os"
)

// duplicateSocket returns new listeners for the same sockets. Closing them leaves the sockets open, so that a server can be started again.
func duplicateSocket(sockets []net.Listener) ([]net.Listener, error) {
	var open []net.Listener
	for _, socket := range sockets {
		l, err := duplicate(socket)
		if err != nil {
			for _, l := range open {
				err = errors.Join(err, l.Close())
			}
			return nil, fmt.Errorf("systemd: duplicate the socket on %s: %w", socket.Addr(), err)
		}
		open = append(open, l)
	}
	return open, nil
}

func duplicate(l net.Listener) (net.Listener, error) {
	socket, ok := l.(interface{ File() (*os.File, error) })
	if !ok {
		return nil, errors.ErrUnsupported
	}
	f, err := socket.File()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return net.FileListener(f)
}
