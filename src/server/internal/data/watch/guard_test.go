package watch

import (
	"errors"
	"testing"

	. "github.com/onsi/gomega"
)

var errRevoked = errors.New("revoked")

// scriptedGuard admits every watcher, and reports one change.
type scriptedGuard struct {
	check Check
	err   error
}

func (*scriptedGuard) Admit(_, _ []byte) error { return nil }

func (g *scriptedGuard) Changed() (Check, error) {
	change := *g
	*g = scriptedGuard{}
	return change.check, change.err
}

// The watchers of streamWithUnsentEvent.
const busyID, idleID = 1, 2

// streamWithUnsentEvent returns a stream that has queued an event of the key "busy", and then a progress notification.
func streamWithUnsentEvent(s *bench, g Guard) (stream *Stream, revision int64) {
	stream = s.stream()
	stream.GuardWith(g)
	for id, key := range map[int64]string{busyID: "busy", idleID: "idle"} {
		check(s.t, s.watch(stream, Options{ID: id, Key: []byte(key)}))
		s.next(stream)
	}
	revision = s.put("busy", "secret")
	s.settle()
	stream.Progress()
	return stream, revision
}

func TestRevokedWatcherGetsNeitherItsEventsNorProgressPastThem(t *testing.T) {
	s, guard := newBench(t), new(scriptedGuard)
	stream, _ := streamWithUnsentEvent(s, guard)
	guard.check = func(key, _ []byte) error { return map[string]error{"busy": errRevoked}[string(key)] }
	NewWithT(t).Expect(s.next(stream)).To(Equal(Reply{ID: busyID, Canceled: true, Reason: "revoked"}))
	s.silent(stream)
}

func TestShutOutStreamReportsProgressOnlyForWatchersThatLostNothing(t *testing.T) {
	w, s, guard := NewWithT(t), newBench(t), new(scriptedGuard)
	stream, revision := streamWithUnsentEvent(s, guard)
	guard.err = errRevoked
	w.Expect(stream.Next(t.Context(), nil)).Error().To(MatchError(errRevoked))
	s.put("idle", "secret")
	w.Expect(s.next(stream)).To(Equal(Reply{ID: idleID, Revision: revision}))
	s.silent(stream)
}
