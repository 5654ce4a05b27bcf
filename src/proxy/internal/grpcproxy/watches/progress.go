package watches

import (
	"context"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
)

// progress tracks a feed's progress requests. feed.mu guards it.
type progress struct {
	upstream     *memberStream // nil while there is none
	received     uint64        // number of upstream responses
	lastReceived uint64        // received, as of the last idle check

	// answers counts the cluster's progress responses. wanted is the highest count that a caller waits for. polling is set while
	// pollProgress runs.
	answers, wanted uint64
	polling         bool
	waiters         []*stream // woken by each progress response
}

// memberStream is one stream to a member.
type memberStream struct {
	pb.Watch_WatchClient
	cancel context.CancelFunc
	feed   *feed

	// feed.mu guards the fields below.
	header     *pb.ResponseHeader // the one with the highest revision; nil until the member has answered
	hadEvents  bool               // since the last failover round
	unanswered int                // failover rounds without a header
}

// requestProgress asks the cluster for progress. It returns the sequence number of the first response that is sure to be newer
// than this call; a response in flight may be older. Every response up to that one wakes s.
func (f *feed) requestProgress(s *stream) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &f.progress
	ticket := p.answers + 1
	if p.polling {
		ticket++
	}
	p.wanted = max(p.wanted, ticket)
	if n := len(p.waiters); s != nil && (n == 0 || p.waiters[n-1] != s) {
		p.waiters = append(p.waiters, s)
	}
	if !p.polling && f.ended == nil && f.server.ctx.Err() == nil {
		p.polling = true
		go f.pollProgress()
	}
	return ticket
}

// pollProgress sends progress requests while any caller waits for a response. It repeats them because a member ignores them while
// it has events to send. If the member sends nothing for too long, pollProgress cancels the stream: the connection or the watch
// may be dead.
func (f *feed) pollProgress() {
	tick := time.NewTicker(f.server.timing.progressRetry)
	defer tick.Stop()
	var (
		silent   time.Time
		received uint64
		to       *memberStream
		patience = f.server.timing.silence
	)
	for {
		f.mu.Lock()
		p := &f.progress
		if p.wanted <= p.answers || f.ended != nil || f.ctx.Err() != nil {
			p.polling = false
			f.mu.Unlock()
			return
		}
		if f.paused() {
			to = nil // the feed is not receiving, so the member does not count as silent
		} else if to != p.upstream || received != p.received {
			to, received, silent = p.upstream, p.received, time.Now()
		}
		f.mu.Unlock()
		if to != nil {
			if time.Since(silent) > patience {
				f.server.Logger.Warn("member is not responding on a watch; resuming on a new stream", f.field(), zap.Duration("after", patience))
				patience *= 2 // the member may just be scanning a long history
				f.unfragmented.Store(true)
				to.cancel()
			} else {
				_ = to.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}) // Recv reports the error
			}
		}
		select {
		case <-f.gotProgress:
		case <-tick.C:
		case <-f.ctx.Done():
		}
	}
}

// handleProgress handles a progress response: the member has sent all events up to revision.
func (f *feed) handleProgress(revision int64) {
	f.mu.Lock()
	f.seen = max(f.seen, revision)
	p := &f.progress
	p.answers++
	for _, s := range p.waiters {
		s.schedule()
	}
	if p.wanted <= p.answers {
		p.waiters = nil
	}
	arrived := f.catchUp && !f.caughtUp
	f.caughtUp = true
	f.mu.Unlock()
	signal(f.gotProgress)
	if arrived && f.server.promote(f) != f {
		f.mu.Lock()
		f.markAll() // each reader then moves to the shared feed
		f.mu.Unlock()
	}
}

// syncedHeader returns a header with the revision up to which a watcher has received all events. It returns nil if the progress
// response is outstanding, or if the watcher starts at a future revision or has unread events.
func (f *feed) syncedHeader(w *watcher) *pb.ResponseHeader {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil || f.progress.answers < w.ticket || w.cursor != f.history.end() || w.next > f.seen+1 {
		return nil
	}
	return f.header()
}

// checkIdleFeeds periodically requests progress on feeds that received nothing since the last check, to detect dead streams.
func (s *Server) checkIdleFeeds() {
	t := time.NewTicker(s.timing.idleCheck)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-s.ctx.Done():
			return
		}
		for _, f := range s.all() {
			f.mu.Lock()
			silent := f.progress.lastReceived == f.progress.received
			f.progress.lastReceived = f.progress.received
			f.mu.Unlock()
			if silent {
				f.requestProgress(nil)
			}
		}
	}
}
