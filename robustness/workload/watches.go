package workload

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// Watches is a workload that watches the writes of other workloads, with a wide range of watch options. It writes nothing itself.
type Watches struct {
	// Clients is the number of clients, each with one stream (default 4). Rate is the steps per second of each client (default 8).
	Clients int
	Rate    float64
	// Prefixes are the key prefixes to watch. The default covers the mixed, leases and counters workloads, and the plain locks.
	Prefixes []string
}

// Name returns "watches".
func (Watches) Name() string { return "watches" }

const (
	// maxWatches is the maximum number of open watches per client.
	maxWatches = 12
	// These bound the number of steps that a client spends on one stream.
	minSteps, maxSteps = 20, 80
)

func (k Watches) clientFuncs() []clientFunc {
	prefixes := k.Prefixes
	if len(prefixes) == 0 {
		prefixes = []string{mixedPrefix, mixedPrefix, leasePrefix, plainLocks, counterPrefix}
	}
	return paced(or(k.Clients, 4), or(k.Rate, 8), func(c *client, _ int) {
		l := &watchClient{client: c, prefixes: prefixes}
		for c.next() {
			l.session()
		}
	})
}

// watchClient is one client of the watches workload.
type watchClient struct {
	*client
	prefixes []string
	head     int64 // the highest revision that the client has seen
	keys     []string
	// toResume holds the watches of the previous stream that the next stream resumes.
	toResume []*watchState
	ids      int64
}

// session uses one stream until it breaks, or for a random number of steps.
func (l *watchClient) session() {
	if !l.refresh() {
		return
	}
	s, err := l.openWatches()
	if err != nil {
		l.switchTarget()
		return
	}
	toResume := l.toResume
	l.toResume, l.ids = nil, 0
	for _, w := range toResume {
		if s.create(newWatchState(l.resumeRequest(w), w)) != nil {
			break
		}
	}
	for range minSteps + l.random.IntN(maxSteps-minSteps) {
		if s.err != nil || !l.listen(s, l.advance()) {
			break
		}
		l.step(s)
	}
	broken := s.err != nil
	for _, w := range s.close(nil) {
		if broken || l.chance(2) {
			l.toResume = append(l.toResume, w)
		}
	}
	if broken || l.chance(2) {
		l.switchTarget()
	}
}

// refresh reads a prefix to learn the current revision and some keys to watch.
func (l *watchClient) refresh() bool {
	resp, err := l.read(prefixRequest(l.prefixes[l.random.IntN(len(l.prefixes))]))
	if err != nil {
		return false
	}
	l.head = max(l.head, resp.Header.GetRevision())
	if len(resp.Kvs) > 0 {
		l.keys = nil
		for _, kv := range resp.Kvs {
			l.keys = append(l.keys, string(kv.Key))
		}
	}
	return true
}

// listen handles responses until the given time. It returns false if the workload has stopped or the recorder is full.
func (l *watchClient) listen(s *watchStream, until time.Time) bool {
	for s.err == nil && s.pump(until) {
		if l.w.load.Err() != nil || l.w.opts.Recorder.full() {
			return false
		}
	}
	return l.pause(0)
}

func (l *watchClient) step(s *watchStream) {
	for _, w := range s.open {
		l.head = max(l.head, w.progress)
	}
	switch n := l.random.IntN(20); {
	case n < 8 && len(s.open) < maxWatches:
		w := newWatchState(l.request(), nil)
		if s.create(w) == nil && w.canceled && strings.Contains(w.reason, rpctypes.ErrorDesc(rpctypes.ErrGRPCInvalidAuthToken)) {
			l.token = ""
			s.err = errNoToken
		}
	case n < 11:
		if w := l.oldestOpen(s); w != nil {
			s.cancelWatch(w)
		}
	case n < 14:
		s.requestProgress()
	case n < 16: // stop reading for a while
		l.pause(l.between(50*time.Millisecond, 600*time.Millisecond))
	}
}

// oldestOpen returns the oldest open watch for which no cancellation was requested, or nil.
func (l *watchClient) oldestOpen(s *watchStream) *watchState {
	var oldest *watchState
	for _, w := range s.open {
		if !w.cancelRequested && (oldest == nil || w.index < oldest.index) {
			oldest = w
		}
	}
	return oldest
}

// request returns a watch request with random options.
func (l *watchClient) request() *pb.WatchCreateRequest {
	prefix := l.prefixes[l.random.IntN(len(l.prefixes))]
	r := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: prefixEnd(prefix), PrevKv: l.chance(2), ProgressNotify: l.chance(3), Fragment: l.chance(4)}
	switch {
	case len(l.keys) > 0 && l.chance(3):
		r.Key, r.RangeEnd = []byte(l.keys[l.random.IntN(len(l.keys))]), nil
	case l.chance(8):
		r.Key, r.RangeEnd = []byte{0}, []byte{0}
	}
	switch n := l.random.IntN(8); {
	case n < 3: // start at the current revision
	case n < 6:
		r.StartRevision = max(1, l.head-l.random.Int64N(500))
	case n < 7:
		r.StartRevision = 1
	default:
		r.StartRevision = l.head + 1 + l.random.Int64N(50)
	}
	switch l.random.IntN(6) {
	case 0:
		r.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
	case 1:
		r.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE}
	}
	r.WatchId = l.id()
	return r
}

// id returns a watch ID that is unused on the stream, or 0 to let the member assign one.
func (l *watchClient) id() int64 {
	if l.chance(2) {
		return 0
	}
	l.ids++
	return 1_000 + l.ids
}

// resumeRequest returns a request that resumes w.
func (l *watchClient) resumeRequest(w *watchState) *pb.WatchCreateRequest {
	r := proto.CloneOf(w.request)
	r.StartRevision, r.WatchId = w.next, l.id()
	return r
}
