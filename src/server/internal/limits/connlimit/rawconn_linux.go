//go:build linux && !race

package connlimit

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// This file reads and writes TCP sockets without telling Go's scheduler.
//
// The sockets of package net never block, but it reports each read and write as a system call that might. That wakes the runtime's
// monitor thread, which then polls every 20 µs and moves the processor to another thread if the call is still running. With small
// messages on busy CPUs, that costs a member up to a fifth of its CPU time.

// maxBytes bounds one system call, since the garbage collector cannot stop the world until it has returned.
const maxBytes = 128 << 10

// WrapRaw returns a connection that behaves like c, including its deadlines and errors. It returns c itself unless that is a
// *net.TCPConn.
func WrapRaw(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return &rawConn{tcp, raw}
		}
	}
	return c
}

type rawConn struct {
	*net.TCPConn
	raw syscall.RawConn
}

// Read implements net.Conn.
func (c *rawConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}
	var r result
	err := c.raw.Read(func(fd uintptr) bool {
		r.bytes, r.errno = transfer(syscall.SYS_READ, fd, p)
		return r.errno != syscall.EAGAIN
	})
	if err == nil && r == (result{}) {
		return 0, io.EOF
	}
	return r.bytes, c.failure("read", err, r.errno)
}

// Write implements net.Conn.
func (c *rawConn) Write(p []byte) (int, error) {
	if len(p) > maxBytes {
		return c.TCPConn.Write(p)
	}
	var r result
	err := c.raw.Write(func(fd uintptr) bool {
		for r.errno = 0; r.bytes < len(p) && r.errno == 0; {
			var n int
			n, r.errno = transfer(syscall.SYS_WRITE, fd, p[r.bytes:])
			r.bytes += n
		}
		return r.errno != syscall.EAGAIN
	})
	return r.bytes, c.failure("write", err, r.errno)
}

// result is one allocation for what a callback sets.
type result struct {
	bytes int
	errno syscall.Errno
}

// transfer reads or writes a part of p, which is not empty.
func transfer(call, fd uintptr, p []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(min(len(p), maxBytes)))
		if errno == 0 {
			return int(n), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// failure returns the error that package net would, given the error of waiting for the socket and that of the last system call.
func (c *rawConn) failure(op string, waiting error, errno syscall.Errno) error {
	var cause error
	switch {
	case waiting != nil:
		cause = errors.Unwrap(waiting) // a *net.OpError that names another operation
	case errno != 0:
		cause = os.NewSyscallError(op, errno)
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
