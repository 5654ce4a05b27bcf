package connlimit_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/limits/connlimit"
)

func pair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	w := NewWithT(t)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	w.Expect(err).NotTo(HaveOccurred())
	defer l.Close()
	near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	w.Expect(err).NotTo(HaveOccurred())
	far, err = l.AcceptTCP()
	w.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

func TestEveryByteArrivesThroughSmallBuffers(t *testing.T) {
	w := NewWithT(t)
	near, far := pair(t)
	w.Expect(near.SetWriteBuffer(16 << 10)).To(Succeed())
	sent := make([]byte, 1<<20)
	_, _ = rand.Read(sent)
	go func() {
		c := connlimit.WrapRaw(near)
		defer c.Close()
		for rest, size := sent, 0; len(rest) > 0; size = 3*size + 1 {
			part := rest[:min(size, len(rest))]
			if n, err := c.Write(part); n != len(part) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(part), err)
			}
			rest = rest[len(part):]
		}
	}()
	received, err := io.ReadAll(connlimit.WrapRaw(far))
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(bytes.Equal(received, sent)).To(BeTrue())
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	read := func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err }
	fill := func(c net.Conn) (err error) {
		for i := 0; i < 10_000 && err == nil; i++ {
			_, err = c.Write(make([]byte, 64<<10))
		}
		return err
	}
	reset := func(far *net.TCPConn) { _, _ = far.SetLinger(0), far.Close() }
	soon := func(c net.Conn) { _ = c.SetDeadline(time.Now().Add(10 * time.Millisecond)) }
	for name, fail := range map[string]func(c net.Conn, far *net.TCPConn) error{
		"end of file":       func(c net.Conn, far *net.TCPConn) error { _ = far.Close(); return read(c) },
		"read after reset":  func(c net.Conn, far *net.TCPConn) error { reset(far); return read(c) },
		"write after reset": func(c net.Conn, far *net.TCPConn) error { reset(far); _ = read(c); return fill(c) },
		"read timeout":      func(c net.Conn, _ *net.TCPConn) error { soon(c); return read(c) },
		"write timeout":     func(c net.Conn, _ *net.TCPConn) error { soon(c); return fill(c) },
		"read after close":  func(c net.Conn, _ *net.TCPConn) error { _ = c.Close(); return read(c) },
		"write after close": func(c net.Conn, _ *net.TCPConn) error { _ = c.Close(); return fill(c) },
	} {
		t.Run(name, func(t *testing.T) {
			near, far := pair(t)
			want := describe(fail(near, far))
			near, far = pair(t)
			NewWithT(t).Expect(describe(fail(connlimit.WrapRaw(near), far))).To(Equal(want))
		})
	}
}

// describe leaves out the addresses.
func describe(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Sprintf("%s %s: %T: %v; timeout: %v", op.Op, op.Net, op.Err, op.Err, op.Timeout())
	}
	return fmt.Sprint(err)
}
