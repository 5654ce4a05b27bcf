package watches

import (
	"slices"

	"google.golang.org/grpc/metadata"
)

const (
	// maxCatchUpGap is how many revisions a watcher may be ahead of a catch-up feed and still join it.
	maxCatchUpGap = 10_000
	// minFeedHistoryBytes and maxFeedHistoryBytes bound the history of one feed. Within these bounds, feeds get equal shares.
	minFeedHistoryBytes = 64 << 10
	maxFeedHistoryBytes = 8 << 20
)

// feeds holds the feeds of one source. A new watcher joins the shared feed if that has all the events it needs.
type feeds struct {
	shared  *feed // nil if there is none
	catchUp []*feed
}

func (s *Server) historyBytes() int {
	return min(max(s.HistoryBytes/int(max(s.open.Load(), 1)), minFeedHistoryBytes), maxFeedHistoryBytes)
}

// attach assigns a watcher to a feed. now is a revision that the cluster has reached, or 0 if the watcher is behind.
// It returns false if the watcher needs a new feed and mayStart is false.
func (s *Server) attach(w *watcher, src source, md metadata.MD, now int64, mayStart bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	of := s.sources[src]
	if of == nil {
		if !mayStart {
			return false
		}
		of = &feeds{}
		s.sources[src] = of
	}
	if of.shared != nil && of.shared.join(w) {
		// A new watcher depends on this feed, so skip any backoff and check that the member still responds.
		signal(of.shared.retry)
		of.shared.requestProgress(nil)
		return true
	}
	if mayStart && of.shared == nil && now > 0 && w.next > now {
		of.shared = s.startFeed(w, src, md, now+1, false)
		return true
	}
	for _, f := range of.catchUp {
		if f.join(w) {
			return true
		}
	}
	if !mayStart {
		return false
	}
	f := s.startFeed(w, src, md, w.next, true)
	of.catchUp = append(of.catchUp, f)
	f.requestProgress(nil) // the response arrives once the feed has caught up
	return true
}

// startFeed starts a feed with its first watcher; s.mu is held.
func (s *Server) startFeed(w *watcher, src source, md metadata.MD, next int64, late bool) *feed {
	f := s.newFeed(src, md, next, late)
	f.join(w)
	if s.ctx.Err() == nil { // else the streams are about to end
		s.open.Add(1)
		bytes := feedBytes + src.keyBytes()
		s.keepFeed(bytes)
		s.loops.Go(func() {
			defer s.keepFeed(-bytes)
			f.run()
		})
	}
	return f
}

// detach removes a watcher from its feed, and stops the feed if no watcher remains.
func (s *Server) detach(w *watcher) {
	f := w.feed
	w.feed = nil
	if !f.leave(w) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.unused() { // joining requires s.mu
		s.remove(f)
		f.stop()
	}
}

// move reattaches a watcher whose feed has evicted events it needs, has ended only for other watchers, or has caught up.
// It may start a feed beyond the limit. New watchers are then refused, instead of one that was accepted.
func (s *Server) move(w *watcher) {
	f := w.feed
	s.detach(w)
	s.attach(w, f.source, w.stream.md, 0, true)
}

// remove unregisters a feed so that no watcher can join it; s.mu is held.
func (s *Server) remove(f *feed) {
	of := s.sources[f.source]
	if of == nil {
		return
	}
	if of.shared == f {
		of.shared = nil
	}
	of.catchUp = slices.DeleteFunc(of.catchUp, func(l *feed) bool { return l == f })
	if of.shared == nil && len(of.catchUp) == 0 {
		delete(s.sources, f.source)
	}
}

// promote makes a feed that has caught up the shared feed. If there already is a shared feed, it returns that one instead.
func (s *Server) promote(f *feed) *feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	of := s.sources[f.source]
	if of == nil || of.shared == f || !slices.Contains(of.catchUp, f) {
		return f
	}
	if of.shared != nil {
		return of.shared
	}
	of.catchUp = slices.DeleteFunc(of.catchUp, func(l *feed) bool { return l == f })
	of.shared = f
	f.share()
	return f
}

// all returns all registered feeds.
func (s *Server) all() []*feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*feed
	for _, of := range s.sources {
		if of.shared != nil {
			all = append(all, of.shared)
		}
		all = append(all, of.catchUp...)
	}
	return all
}
