package peer

import (
	"bytes"
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// fullSocket has a full send buffer, from which one byte drains in each interval. Like a kernel, it wakes no writer for so little.
type fullSocket struct {
	net.Conn
	interval          time.Duration
	drained, deadline time.Time
	accepted          []byte
}

func (s *fullSocket) SetWriteDeadline(t time.Time) error {
	s.deadline = t
	return nil
}

func (s *fullSocket) Write(b []byte) (int, error) {
	n := min(len(b), int(time.Since(s.drained)/s.interval))
	s.drained, s.accepted = s.drained.Add(time.Duration(n)*s.interval), append(s.accepted, b[:n]...)
	if n == len(b) {
		return n, nil
	}
	time.Sleep(time.Until(s.deadline))
	return n, os.ErrDeadlineExceeded
}

func TestWriteTimesOutOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := []byte("a snapshot over a slow link")
		slow := &fullSocket{interval: 3 * time.Second, drained: time.Now()}
		n, err := (&deadlineConn{Conn: slow, write: 5 * time.Second}).Write(data)
		if n != len(data) || err != nil || !bytes.Equal(slow.accepted, data) {
			t.Errorf("a slow link: wrote %d bytes, %q, %v", n, slow.accepted, err)
		}

		dead := &fullSocket{interval: time.Hour, drained: time.Now()}
		n, err = (&deadlineConn{Conn: dead, write: 5 * time.Second}).Write(data)
		if took := time.Since(dead.drained); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) || took != 5*time.Second {
			t.Errorf("a dead link: wrote %d bytes in %v, %v", n, took, err)
		}
	})
}
