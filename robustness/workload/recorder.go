package workload

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/quoin/robustness/greedy"
	"quoin.dev/quoin/robustness/history"
)

// Capacity of a recorder. When it is full, clients stop, and event log watches close with errFull.
const (
	maxOperations     = 500_000
	maxWatchResponses = 1_000_000
)

// Recorder records the requests and responses of clients. Several workloads of one run may share it, sequentially or concurrently, because
// it gives each client a unique ID.
type Recorder struct {
	mu             sync.Mutex // guards the fields below and the contents of the watches
	clients        int
	operations     []history.Operation
	watches        []*history.Watch
	watchResponses int
	interner       eventInterner
}

// NewRecorder returns an empty Recorder.
func NewRecorder() *Recorder { return &Recorder{interner: newEventInterner()} }

// Operations returns the completed operations, sorted by call time. The list is complete once all workloads have stopped.
func (r *Recorder) Operations() []history.Operation {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.Clone(r.operations)
	slices.SortStableFunc(all, func(a, b history.Operation) int { return cmp.Compare(a.Call, b.Call) })
	return all
}

// Watches returns the watches whose create request received a response.
func (r *Recorder) Watches() []history.Watch {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]history.Watch, len(r.watches))
	for i, w := range r.watches {
		all[i] = *w
		all[i].Heard = slices.Clone(w.Heard)
	}
	return all
}

func (r *Recorder) newClient() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients++
	return r.clients - 1
}

func (r *Recorder) full() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.operations) >= maxOperations || r.watchResponses >= maxWatchResponses
}

func (r *Recorder) operation(op history.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.operations = append(r.operations, op)
}

// watch starts recording a watch, and returns its index.
func (r *Recorder) watch(w history.Watch) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches = append(r.watches, &w)
	return len(r.watches) - 1
}

// watchResponse records a response to a watch.
func (r *Recorder) watchResponse(watch int, at time.Duration, response *pb.WatchResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	dropGreedyValues(response.Events)
	r.interner.intern(response.Events)
	w := r.watches[watch]
	w.Heard = append(w.Heard, history.Heard{At: at, Response: response})
	r.watchResponses++
}

// dropGreedyValues keeps the values of greedy clients out of the record. They are large, and no recorded request reads them.
func dropGreedyValues(events []*mvccpb.Event) {
	for _, e := range events {
		for _, kv := range []*mvccpb.KeyValue{e.Kv, e.PrevKv} {
			if bytes.HasPrefix(kv.GetKey(), []byte(greedy.Prefix)) {
				kv.Value = nil
			}
		}
	}
}

// closeWatch records when and why a watch was closed.
func (r *Recorder) closeWatch(watch int, at time.Duration, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches[watch].Closed, r.watches[watch].Error = at, reason
}
