package snapshotter

import (
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"quoin.dev/storage/raftwire"

	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

const (
	// messageBytes is the size at which an append ends.
	messageBytes = 256 << 10
	// maxInflight bounds the appends that a follower has not acknowledged.
	maxInflight = 64
	// maxSilence is the number of heartbeat intervals without a response after which a stream ends.
	maxSilence = 100
	// maxFailures bounds the consecutive streams that read the WAL and do not finish.
	maxFailures = 3
	// After a failure, the one append in flight ends at soleMessageBytes. A probe could overtake it, and so waits for soleSilence
	// heartbeat intervals.
	soleMessageBytes, soleSilence = 1 << 20, 10
)

// stream is one attempt to bring a follower up to the log in memory.
type stream struct {
	*CatchupSender
	request  *raftpb.Message
	failures int // of the streams before this one

	start       uint64 // the follower's index at the beginning
	index, term uint64 // of the last entry that was read; 0 before the first
	commit      uint64 // of this member

	responded chan struct{} // capacity 1: a token means that a response has arrived
	mu        sync.Mutex    // guards responses
	responses responses
}

// responses sums up what a follower has responded.
type responses struct {
	accepted bool   // any append
	acked    uint64 // the highest index
	rejected uint64 // the index that precedes the first append rejected after that, or 0
}

func (s *stream) observe(m *raftpb.Message) {
	if m.GetTerm() != s.request.GetTerm() {
		return
	}
	s.mu.Lock()
	if r := &s.responses; !m.GetReject() {
		r.accepted, r.acked = true, max(r.acked, m.GetIndex())
	} else if r.accepted && r.rejected == 0 {
		r.rejected = m.GetIndex()
	}
	s.mu.Unlock()
	select {
	case s.responded <- struct{}{}:
	default:
	}
}

// run returns why the stream has ended.
func (s *stream) run() error {
	// A follower responds to an append at index 0 with its commit index. Up to there its log equals the leader's.
	s.send(0, 0, nil)
	got, last, err := s.await()
	if err != nil {
		return err
	}
	s.start = got.acked
	maxBytes := s.MaxBytes(s.request.GetTo(), s.start)
	if s.start == 0 || maxBytes <= 0 {
		return errSnapshot
	}
	r, err := s.WAL.NewReader(s.start)
	if err != nil {
		return err
	}
	defer r.Close()
	if _, err := s.read(r); err != nil {
		return err
	}
	bytes := r.RemainingBytes()
	// A bootstrap or a restore makes up the entries of its term, so equal ones do not imply equal data.
	if s.term == membership.BootstrapTerm || bytes >= maxBytes {
		return errSnapshot
	}
	rareSent.Reach()
	s.Logger.Info("sending entries from the WAL to a slow follower", zap.String("remote-peer-id", membership.FormatID(s.request.GetTo())),
		zap.Uint64("follower-index", s.start), zap.Int64("bytes", bytes))
	appends, _, _ := s.pace()
	window := tracker.NewInflights(appends, uint64(s.InflightBytes))
	for ; err == nil; got, last, err = s.await() {
		if err := s.fill(window, r, got.acked, last); err != nil {
			return err
		}
	}
	return err
}

// pace returns the number and the size of the appends in flight, and the heartbeat intervals between two probes.
func (s *stream) pace() (appends, bytes, silence int) {
	if s.failures > 0 {
		return 1, int(min(soleMessageBytes, max(messageBytes, s.InflightBytes))), soleSilence
	}
	return maxInflight, messageBytes, 1
}

// fill sends the entries that follow acked, up to last, until the window is full.
func (s *stream) fill(window *tracker.Inflights, r *wal.Reader, acked, last uint64) error {
	for s.index < acked { // appends from before this stream were still in flight
		if _, err := s.read(r); err != nil {
			return err
		}
	}
	_, maxBytes, _ := s.pace()
	for window.FreeLE(acked); !window.Full() && s.index < last; {
		index, term, bytes := s.index, s.term, 0
		var entries []*raftpb.Entry
		for bytes < maxBytes && s.index < last {
			e, err := s.read(r)
			if err != nil {
				return err
			}
			entries, bytes = append(entries, e), bytes+raftwire.SizeEntry(e)
		}
		window.Add(s.index, uint64(bytes))
		s.send(index, term, entries)
	}
	return nil
}

func (s *stream) read(r *wal.Reader) (*raftpb.Entry, error) {
	e, err := r.Next()
	s.index, s.term = e.GetIndex(), e.GetTerm()
	return e, err
}

// send sends the entries that follow the one with an index and a term.
func (s *stream) send(index, term uint64, entries []*raftpb.Entry) {
	s.Send([]*raftpb.Message{{
		Type: raftpb.MsgApp.Enum(), From: s.request.From, To: s.request.To, Term: s.request.Term,
		Index: new(index), LogTerm: new(term), Entries: entries, Commit: new(s.commit),
	}})
}

// await waits for a response, and returns the last entry that raft cannot send itself. An error ends the stream.
func (s *stream) await() (got responses, last uint64, err error) {
	_, _, probeEvery := s.pace()
	for silence := 0; silence < maxSilence; {
		silent := false
		select {
		case <-s.responded:
		case <-time.After(s.Heartbeat):
			silent = true
		case <-s.Stopper.Done():
			return got, 0, errResumed
		}
		if got, last, err = s.check(); err != nil || got.accepted && !silent {
			return got, last, err
		}
		if !silent {
			continue
		}
		if silence++; silence%probeEvery == 0 {
			s.send(s.index, s.term, nil) // the follower rejects this if an append was lost
		}
	}
	return got, 0, errRetry
}

// check is await without the wait.
func (s *stream) check() (got responses, last uint64, err error) {
	s.mu.Lock()
	if r := &s.responses; s.failures > 0 && r.rejected != s.start && (r.rejected != s.index || r.acked >= s.index) {
		r.rejected = 0 // it concerns an earlier stream, or an append that has arrived since
	}
	got = s.responses
	s.mu.Unlock()
	// The status comes second, and so proves that the entries before first were in the log during the stream's term.
	first, _ := s.Log.FirstIndex() // in memory: it cannot fail
	status := s.Node.Status()
	switch current, _ := s.streams.Load(s.request.GetTo()); {
	case current != s || !s.awaited(status):
		return got, 0, errResumed
	case got.rejected > 0 && got.rejected == s.start: // it has committed another entry there
		return got, 0, errSnapshot
	case got.acked+1 >= first:
		return got, 0, errReached
	case got.rejected > 0:
		return got, 0, errRetry
	}
	s.commit = status.HardState.GetCommit()
	return got, first - 1, nil
}

// awaited reports whether raft still leads in the stream's term, and waits for the follower's snapshot.
func (s *stream) awaited(status raft.Status) bool {
	return status.HardState.GetTerm() == s.request.GetTerm() && status.Progress[s.request.GetTo()].State == tracker.StateSnapshot
}
