package transport

import (
	"net"
	"time"
)

// timeoutConn applies a timeout to each read and write. 0 means no timeout.
type timeoutConn struct {
	net.Conn
	read, write time.Duration
}

func (c timeoutConn) Read(b []byte) (int, error) {
	if c.read > 0 {
		if err := c.SetReadDeadline(time.Now().Add(c.read)); err != nil {
			return 0, err
		}
	}
	return c.Conn.Read(b)
}

func (c timeoutConn) Write(b []byte) (int, error) {
	if c.write > 0 {
		if err := c.SetWriteDeadline(time.Now().Add(c.write)); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

// timeoutListener wraps accepted connections in timeoutConn.
type timeoutListener struct {
	net.Listener
	read, write time.Duration
}

func (l timeoutListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return timeoutConn{c, l.read, l.write}, nil
}
