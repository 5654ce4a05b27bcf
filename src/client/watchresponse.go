package client

import (
	"errors"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// handleResponse dispatches a response from the member.
func (s *watchStream) handleResponse(r *pb.WatchResponse) {
	switch {
	case r.Created:
		s.handleCreated(r)
		s.sendNext()
	case r.WatchId == InvalidWatchID:
		// Stream-wide progress applies only to the watches that the member has created.
		for _, t := range s.active {
			if t.onProgress(r.Header) {
				s.pause(t)
			}
		}
	default:
		if t := s.active[r.WatchId]; t != nil { // otherwise the response raced with a cancellation
			s.handleUpdate(t, r)
		}
	}
}

// handleCreated handles the response to a create request.
func (s *watchStream) handleCreated(r *pb.WatchResponse) {
	t := s.creating
	s.creating = nil
	switch {
	case t == nil:
		return
	case t.canceled:
		if !r.Canceled {
			s.sendCancel(r.WatchId)
		}
	case r.Canceled:
		s.handleRejected(t, r)
	default:
		s.conn.tokenAccepted()
		s.active[r.WatchId] = t
		t.onCreated(r.WatchId, r.Header)
	}
}

// handleRejected ends a watch that the member rejected, unless it only needs a fresh token.
func (s *watchStream) handleRejected(t *watchState, r *pb.WatchResponse) {
	err := reasonError(r.CancelReason)
	if s.w.c.needsNewToken(s.conn.method, err) && s.conn.refreshes.allow(err) {
		s.reopen()
		return
	}
	last := lastResponse(r)
	if _, known := err.(rpctypes.EtcdError); !known && r.CancelReason != "" && r.CompactRevision == 0 {
		last.closeErr = errors.New(r.CancelReason) // etcd's client has no status here, and programs compare the text
	}
	s.end(t, last)
}

// handleUpdate handles the events, progress or cancellation of one watch.
func (s *watchStream) handleUpdate(t *watchState, r *pb.WatchResponse) {
	switch {
	case r.Canceled:
		delete(s.active, r.WatchId)
		s.end(t, lastResponse(r))
	case len(r.Events) == 0 && !r.Fragment && len(t.fragments) == 0:
		if t.onProgress(r.Header) {
			s.pause(t)
		}
	case t.onEvents(r):
		s.pause(t)
	}
}

func lastResponse(r *pb.WatchResponse) WatchResponse {
	return WatchResponse{Header: r.Header, Canceled: true, CompactRevision: r.CompactRevision, CancelReason: r.CancelReason}
}

// cancelWatch removes a watch whose context is done, locally and on the member.
func (s *watchStream) cancelWatch(t *watchState) {
	if !s.all[t] {
		return
	}
	t.canceled = true // a watch that is being created is canceled once its ID is known
	if s.active[t.id] == t {
		delete(s.active, t.id)
		s.sendCancel(t.id)
	}
	s.queue = slices.DeleteFunc(s.queue, func(q *watchState) bool { return q == t })
	s.drop(t)
}
