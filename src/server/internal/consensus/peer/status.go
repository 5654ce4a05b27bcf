package peer

import (
	"context"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"
)

// causeLifetime is how long an error that names a cause takes precedence over a connection that was merely closed. A peer that rejects
// a certificate sends an alert and closes the connection, and which of the two an attempt notices is a race.
const causeLifetime = 3 * time.Second

// linkStatus tracks how long a member has been continuously reachable: at least one of the two streams dialled to it has been up,
// and none has gone down. It also records why the streams are down, and which software the member reports.
type linkStatus struct {
	id       uint64
	log      *zap.Logger
	observer Observer

	mu            sync.Mutex // guards the rest
	streams       int
	since         time.Time
	lastDown      time.Time // when a stream last went down
	softwareKnown bool      // a stream has been up
	software      string
	version       string
	downSince     time.Time // when the last stream went down, or else when the first attempt failed; zero while a stream is up
	failure       error     // why the streams are down
	failedAt      time.Time
}

// failed records why a stream broke or could not be dialled.
func (s *linkStatus) failed(err error, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.streams > 0 {
		return
	}
	if s.downSince.IsZero() {
		s.downSince = now
	}
	if s.failure == nil || !merelyClosed(err) || merelyClosed(s.failure) || now.Sub(s.failedAt) > causeLifetime {
		s.failure, s.failedAt = err, now
	}
}

func merelyClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

func (s *linkStatus) lastFailure() (downSince time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.downSince, s.failure
}

// setSoftware records the Server and version headers of a stream response.
func (s *linkStatus) setSoftware(software, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.softwareKnown, s.software, s.version = true, software, version
}

func (s *linkStatus) peerSoftware() (software, version string, answered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.software, s.version, s.softwareKnown
}

// streamUp is called when a reader starts reading a stream. Each call is paired with one streamDown.
func (s *linkStatus) streamUp() {
	s.mu.Lock()
	s.streams++
	first := s.streams == 1
	if first {
		s.since, s.downSince, s.failure = time.Now(), time.Time{}, nil
		s.observer.Active(s.id, true)
	}
	s.mu.Unlock()
	if first {
		s.log.Info("peer became active")
	}
}

func (s *linkStatus) streamDown(cause error) {
	s.mu.Lock()
	s.streams--
	last := s.streams == 0
	s.since = time.Now()
	s.lastDown = s.since
	if last {
		s.since = time.Time{}
		s.observer.Active(s.id, false)
	}
	s.mu.Unlock()
	switch {
	case last && errors.Is(cause, context.Canceled):
		s.log.Info("peer was stopped")
	case last:
		s.log.Warn("peer became inactive", zap.Error(cause))
	}
}

// activeSince is zero while no stream is up.
func (s *linkStatus) activeSince() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since
}

// uninterruptedSince reports whether a stream is up and none has gone down since begin.
func (s *linkStatus) uninterruptedSince(begin time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.streams > 0 && !s.lastDown.After(begin)
}
