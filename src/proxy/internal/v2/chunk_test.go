package v2

import (
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

type slowClient struct {
	http.ResponseWriter
	perByte  time.Duration
	deadline time.Time
}

func (c *slowClient) SetWriteDeadline(at time.Time) error {
	c.deadline = at
	return nil
}

func (c *slowClient) Write(p []byte) (int, error) {
	if time.Sleep(time.Duration(len(p)) * c.perByte); time.Now().After(c.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return len(p), nil
}

func TestLargeResponseMayBeSlowButMustNotStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(Server)
		s.RequestTimeout = time.Second
		for perByte, want := range map[time.Duration]int{10 * time.Microsecond: 1 << 20, time.Second: 0} {
			if n, err := (chunkWriter{s, &slowClient{perByte: perByte}}).Write(make([]byte, 1<<20)); n != want {
				t.Errorf("at %v per byte: wrote %d: %v", perByte, n, err)
			}
		}
	})
}
