package watches

import (
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// pendingProgress tracks a stream's unanswered progress request. Concurrent requests share one response.
type pendingProgress struct {
	open      bool
	waiting   []*watcher         // not yet synced up to the cluster's latest progress response
	minHeader *pb.ResponseHeader // lowest revision among the synced watchers; nil while there are none
}

func (a *pendingProgress) begin(watchers map[int64]*watcher) {
	*a = pendingProgress{open: true, waiting: make([]*watcher, 0, len(watchers))}
	for _, w := range watchers {
		a.add(w)
	}
}

// add makes the response wait for w too, because it applies to every watcher that the client has when it arrives.
func (a *pendingProgress) add(w *watcher) {
	if a.open {
		w.ticket = w.feed.requestProgress(w.stream)
		a.waiting = append(a.waiting, w)
	}
}

// moved requests progress from a watcher's new feed.
func (a *pendingProgress) moved(w *watcher) {
	if a.open {
		w.ticket = w.feed.requestProgress(w.stream)
	}
}

// answer returns the response header once every watcher is synced up to its revision, and nil until then.
func (a *pendingProgress) answer() *pb.ResponseHeader {
	for n := len(a.waiting) - 1; n >= 0; n-- {
		if w := a.waiting[n]; w.feed != nil {
			h := w.feed.syncedHeader(w)
			if h == nil {
				return nil
			}
			if a.minHeader == nil || h.Revision < a.minHeader.Revision {
				a.minHeader = h
			}
		}
		a.waiting = a.waiting[:n]
	}
	h := a.minHeader
	*a = pendingProgress{}
	return h
}

// answerProgress sends the progress response once it is ready. Like a member, it sends none on a stream without watchers.
//
// Feeds advance independently, so one watcher may already be past the revision that all have reached. Its client would resume from
// that revision, and get events twice. Each watcher then gets a notification of its own.
func (s *stream) answerProgress() error {
	if !s.pendingProgress.open {
		return nil
	}
	h := s.pendingProgress.answer()
	if h == nil || len(s.watchers) == 0 {
		return nil
	}
	if !s.isPast(h.Revision) {
		return s.client.Send(&pb.WatchResponse{Header: h, WatchId: -1})
	}
	for _, w := range s.watchers {
		own := proto.CloneOf(h)
		own.Revision = max(h.Revision, w.next-1)
		if err := s.client.Send(&pb.WatchResponse{Header: own, WatchId: w.id}); err != nil {
			return err
		}
	}
	return nil
}

// isPast reports whether a watcher may have started after a revision, or have received a later event.
func (s *stream) isPast(revision int64) bool {
	if revision >= s.known {
		return false
	}
	for _, w := range s.watchers { // known also counts those that were canceled
		if w.next-1 > revision {
			return true
		}
	}
	return false
}
