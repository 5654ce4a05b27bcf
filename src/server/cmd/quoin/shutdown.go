package main

import (
	"time"

	"go.uber.org/zap"
)

const (
	// stopTimeout bounds a graceful shutdown, apart from calls in progress and a slow disk. Scripts expect an idle process to exit within 1.5 s.
	stopTimeout = 1400 * time.Millisecond
	// storeTimeout is how long a shutdown waits for a disk that makes no progress. It is less than Kubernetes' default grace period.
	storeTimeout = 20 * time.Second
	storePoll    = 50 * time.Millisecond
)

// logStore is implemented by member.Member.
type logStore interface {
	Stored() (applied, stored uint64)
}

// shutDown calls stop, and returns the exit code. It gives up after stopTimeout plus delay, once the WAL has all that m has applied: the
// next start recovers the rest from there. m is nil if no member has run.
func (p *process) shutDown(stop func(), delay func() time.Duration, m logStore) int {
	stopped := inBackground(stop)
	select {
	case <-stopped:
	case <-expiry(stopTimeout, delay):
	case s := <-p.signals:
		p.log.Warn("received a second signal; exiting immediately", zap.Stringer("signal", s))
		return exitFailed
	}
	if m != nil && !p.awaitStored(m, stopped) {
		applied, stored := m.Stored()
		p.log.Error("exiting before the disk has stored all applied entries; only the other members have them",
			zap.Uint64("applied-index", applied), zap.Uint64("stored-index", stored))
		return exitFailed
	}
	select {
	case <-stopped:
	default:
		p.log.Warn("graceful shutdown timed out; exiting", zap.Duration("timeout", stopTimeout))
	}
	return exitStopped
}

// awaitStored waits while the WAL catches up with what m has applied, and reports whether it has.
func (p *process) awaitStored(m logStore, stopped <-chan struct{}) bool {
	shown, stored := m.Stored()
	if stored < shown {
		p.log.Info("waiting for the disk to store the applied entries", zap.Uint64("entries", shown-stored))
	}
	for progress := time.Now(); stored < shown; {
		final := time.Since(progress) >= storeTimeout
		select {
		case <-time.After(storePoll):
		case <-stopped:
			final = true
		case <-p.signals:
			final = true
		}
		if _, now := m.Stored(); now > stored {
			stored, progress = now, time.Now()
			p.manager.Extend()
		}
		if final {
			break
		}
	}
	return stored >= shown
}

// expiry returns a channel that is closed after timeout plus delay, which may grow meanwhile.
func expiry(timeout time.Duration, delay func() time.Duration) <-chan struct{} {
	return inBackground(func() {
		for start := time.Now(); time.Since(start) < timeout+delay(); {
			time.Sleep(timeout + delay() - time.Since(start))
		}
	})
}

// inBackground returns a channel that is closed when f has returned.
func inBackground(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}
