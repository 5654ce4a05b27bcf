package watches

import (
	"context"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
)

// progress is what a feed knows about requests for progress. feed.mu guards it.
type progress struct {
	upstream *upstream // nil while there is none
	received uint64    // messages of the cluster
	looked   uint64    // how many there were at the last look

	// answers counts those of the cluster, wanted is up to which of them somebody waits; then asking says that a goroutine asks.
	answers, wanted uint64
	asking          bool
	askers          []*stream // to be woken by an answer
}

// upstream is one stream to a member.
type upstream struct {
	pb.Watch_WatchClient
	cancel context.CancelFunc
	feed   *feed

	// feed.mu guards what follows.
	header     *pb.ResponseHeader // the one with the highest revision; nil until the member has answered
	hadEvents  bool               // since the last failover round
	unanswered int                // failover rounds without a header
}

// ask requests progress of the cluster, and returns the number of the answer that will be newer than the call. One that is on its way
// may be older. The stream is woken by each answer until that one has come.
func (f *feed) ask(s *stream) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &f.progress
	ticket := p.answers + 1
	if p.asking {
		ticket++
	}
	p.wanted = max(p.wanted, ticket)
	if n := len(p.askers); s != nil && (n == 0 || p.askers[n-1] != s) {
		p.askers = append(p.askers, s)
	}
	if !p.asking && f.ended == nil && f.server.ctx.Err() == nil {
		p.asking = true
		go f.question()
	}
	return ticket
}

// question requests progress until nobody waits for an answer. A member does not answer while it has events to send, so it is asked again
// and again. One that says nothing at all for too long is left: its connection may be dead, or its watch.
func (f *feed) question() {
	tick := time.NewTicker(f.server.timing.answer)
	defer tick.Stop()
	var (
		silent   time.Time
		received uint64
		to       *upstream
		patience = f.server.timing.silence
	)
	for {
		f.mu.Lock()
		p := &f.progress
		if p.wanted <= p.answers || f.ended != nil || f.ctx.Err() != nil {
			p.asking = false
			f.mu.Unlock()
			return
		}
		if f.full() {
			to = nil // the member is not silent: nobody listens to it
		} else if to != p.upstream || received != p.received {
			to, received, silent = p.upstream, p.received, time.Now()
		}
		f.mu.Unlock()
		if to != nil {
			if time.Since(silent) > patience {
				f.server.Logger.Warn("A member does not answer on a watch, which goes on with a new stream", f.field(), zap.Duration("after", patience))
				patience *= 2 // it may just have a long way through its history
				to.cancel()
			} else {
				_ = to.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}) // the receiver learns why it fails
			}
		}
		select {
		case <-f.heard:
		case <-tick.C:
		case <-f.ctx.Done():
		}
	}
}

// answered takes the answer to a request for progress: everything up to a revision has been told.
func (f *feed) answered(revision int64) {
	f.mu.Lock()
	f.seen = max(f.seen, revision)
	p := &f.progress
	p.answers++
	for _, s := range p.askers {
		s.schedule()
	}
	if p.wanted <= p.answers {
		p.askers = nil
	}
	arrived := f.late && !f.present
	f.present = true
	f.mu.Unlock()
	signal(f.heard)
	if arrived && f.server.arrive(f) != f {
		f.mu.Lock()
		f.markAll() // each moves to the shared feed by itself
		f.mu.Unlock()
	}
}

// told returns a header with the revision up to which a watcher has been told everything; nil if the answer to its question has not come,
// or it has not begun or not read what there is.
func (f *feed) told(w *watcher) *pb.ResponseHeader {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil || f.progress.answers < w.ticket || w.place != f.history.end() || w.next > f.seen+1 {
		return nil
	}
	return f.header()
}

// look asks feeds that have been silent since the last look whether the cluster is still there.
func (s *Server) look() {
	t := time.NewTicker(s.timing.look)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-s.ctx.Done():
			return
		}
		for _, f := range s.all() {
			f.mu.Lock()
			silent := f.progress.looked == f.progress.received
			f.progress.looked = f.progress.received
			f.mu.Unlock()
			if silent {
				f.ask(nil)
			}
		}
	}
}
