package peer

import (
	"errors"
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/testkit"
)

func TestLastFailure(t *testing.T) {
	members := loopback(t, 2, nil)
	testkit.WaitFor(t, "all streams are up", func() bool { return connected(members) })
	if since, err := members[1].LastFailure(1); err != nil || !since.IsZero() {
		t.Errorf("a connected peer has been down since %v: %v", since, err)
	}
	before := time.Now()
	members[0].server.Close()
	members[0].Stop()
	testkit.WaitFor(t, "the refusal is recorded", func() bool {
		since, err := members[1].LastFailure(1)
		return errors.Is(err, syscall.ECONNREFUSED) && !since.Before(before)
	})
}

func TestClosedConnectionDoesNotHideTheCause(t *testing.T) {
	s, start := &linkStatus{log: zap.NewNop(), observer: noObserver{}}, time.Now()
	reset := fmt.Errorf("write: %w", syscall.ECONNRESET)
	for _, step := range []struct {
		after     time.Duration
		err, want error
	}{{0, io.EOF, io.EOF}, {time.Second, errTest, errTest}, {2 * time.Second, reset, errTest}, {time.Minute, reset, reset}} {
		s.failed(step.err, start.Add(step.after))
		if since, err := s.lastFailure(); err != step.want || !since.Equal(start) {
			t.Errorf("after %v: down since %v with %v, want %v", step.after, since, err, step.want)
		}
	}
	s.streamUp()
	s.failed(errTest, start) // the other stream
	if since, err := s.lastFailure(); err != nil || !since.IsZero() {
		t.Errorf("a stream is up, but the link has been down since %v: %v", since, err)
	}
}
