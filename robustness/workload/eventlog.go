package workload

import (
	"errors"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

const (
	// progressInterval is how often an event log watch requests progress. After idleTimeout without any response, it reconnects.
	progressInterval = time.Second
	idleTimeout      = 8 * time.Second
	// drainInterval is how often it requests progress after the workload has stopped.
	drainInterval = 100 * time.Millisecond
	maxBackoff    = time.Second
)

// watchAllRequest returns the request of an event log watch, which receives the changes to all keys.
func watchAllRequest(from int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: from, PrevKv: true}
}

// recordEventLog watches all keys on one member from revision 1, and resumes after every interruption. It returns when the workload has
// stopped and the watch has received the last change, or when the target is removed.
func (c *client) recordEventLog(removed <-chan struct{}) {
	var last *watchState
	for backoff := drainInterval; ; {
		if c.drained(last) {
			return
		}
		w, ok := c.watchOnce(last, removed)
		if !ok {
			return
		}
		if w != nil {
			last = w
			if w.progress > 0 {
				backoff = drainInterval
			}
		}
		select {
		case <-time.After(c.between(backoff/2, backoff)):
			backoff = min(2*backoff, maxBackoff)
		case <-removed:
			return
		case <-c.calls.Done():
			return
		}
	}
}

// drained reports whether the workload has stopped and the watch has nothing left to receive. It does not wait for a member that has never
// responded.
func (c *client) drained(last *watchState) bool {
	select {
	case <-c.w.drain:
		return last == nil || last.progress >= c.w.last || c.w.opts.Recorder.full()
	default:
		return false
	}
}

// watchOnce watches on one stream until it breaks, and returns the watch, or nil if it created none. It returns false if the caller should
// stop.
func (c *client) watchOnce(last *watchState, removed <-chan struct{}) (*watchState, bool) {
	c.step++
	c.source.Seed(c.seed, c.step)
	s, err := c.openWatches()
	if err != nil {
		c.disconnect() // do not wait for a connection that hangs
		return nil, true
	}
	from := int64(1)
	if last != nil { // resume after the last event, not after the last progress notification
		from = max(last.request.StartRevision, last.lastEvent+1, last.compacted)
	}
	w := newWatchState(watchAllRequest(from), last)
	if s.create(w) != nil {
		s.close(nil)
		return nil, true
	}
	done, cause := s.receiveEventLog(w, removed)
	s.close(cause)
	if w.canceled && strings.Contains(w.reason, rpctypes.ErrorDesc(rpctypes.ErrGRPCInvalidAuthToken)) {
		c.token = ""
	}
	if cause != nil {
		c.disconnect()
	}
	return w, !done
}

var (
	errIdle    = errors.New("no response for " + idleTimeout.String())
	errRemoved = errors.New("the member was removed")
	errFull    = errors.New("the record is full")
	errDrained = errors.New("the last change was not received within " + drainTimeout.String())
)

// receiveEventLog handles responses until the watch stops. done means that it must not be resumed. cause is the reason if the client gave
// up.
func (s *watchStream) receiveEventLog(w *watchState, removed <-chan struct{}) (done bool, cause error) {
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	idle := time.NewTimer(idleTimeout)
	defer idle.Stop()
	drain := s.c.w.drain
	var drainDeadline <-chan time.Time
	for s.err == nil && !w.canceled {
		if s.c.drained(w) {
			return true, nil
		}
		select {
		case res := <-s.in:
			s.handle(res)
			idle.Reset(idleTimeout)
			if s.c.w.opts.Recorder.full() {
				return true, errFull
			}
		case <-ticker.C:
			s.requestProgress()
		case <-idle.C:
			return false, errIdle
		case <-drain:
			drain, drainDeadline = nil, time.After(drainTimeout)
			ticker.Reset(drainInterval)
			s.requestProgress()
		case <-drainDeadline:
			return true, errDrained
		case <-removed:
			return true, errRemoved
		case <-s.c.calls.Done():
			return true, s.c.calls.Err()
		}
	}
	return false, nil
}
