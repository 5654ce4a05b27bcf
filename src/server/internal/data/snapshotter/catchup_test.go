package snapshotter

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/internal/base"
	"quoin.dev/storage/wal"
)

// leader has six entries of one message each in its WAL, and none in memory. The term of each equals its index.
type leader struct {
	CatchupSender
	term    atomic.Uint64
	resumed atomic.Bool
	events  chan string
}

const term, follower uint64 = 9, 2

func (l *leader) ReportSnapshot(uint64, bool) { l.events <- "retry" }

func (l *leader) Status() (s raft.Status) {
	s.HardState = &raftpb.HardState{Term: new(l.term.Load())}
	if !l.resumed.Load() {
		s.Progress = map[uint64]tracker.Progress{follower: {State: tracker.StateSnapshot}}
	}
	return s
}

func newLeader(t *testing.T, maxBytes int64) *leader {
	w := NewWithT(t)
	log, err := wal.Create("/wal", []byte("ids"), wal.Options{FS: vfstest.NewMem(), SegmentBytes: 2 * messageBytes})
	w.Expect(err).NotTo(HaveOccurred())
	for i := uint64(1); i <= 6; i++ {
		entries := []*raftpb.Entry{{Index: &i, Term: &i, Data: make([]byte, messageBytes)}}
		w.Expect(log.Append(&raftpb.HardState{Term: &i, Commit: &i}, entries)).To(Succeed())
		w.Expect(log.Sync()).To(Succeed())
	}
	l := &leader{events: make(chan string, 2*maxSilence)}
	l.term.Store(term)
	l.CatchupSender = CatchupSender{
		Logger: zap.NewNop(), Stopper: base.NewStopper(), Node: l, Log: raft.NewMemoryStorage(), WAL: log,
		Heartbeat: time.Second, InflightBytes: 2 * messageBytes, MaxBytes: func(_, _ uint64) int64 { return maxBytes },
		SendSnapshot: func(*raftpb.Message) { l.events <- "snapshot" },
		Send: func(m []*raftpb.Message) {
			l.events <- fmt.Sprintf("%d/%d+%d", m[0].GetIndex(), m[0].GetLogTerm(), len(m[0].Entries))
		},
	}
	w.Expect(l.Log.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(6))}})).To(Succeed())
	t.Cleanup(func() {
		l.Stopper.Stop()
		l.Stopper.Wait()
		w.Expect(log.Close()).To(Succeed())
	})
	return l
}

func TestStream(t *testing.T) {
	type step struct {
		do   func(*leader)
		want string // the end of what happens then; an append reads index/term+entries
	}
	respond := func(term, index uint64, reject bool) func(*leader) {
		return func(l *leader) {
			l.Observe(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: new(follower), Term: &term, Index: &index, Reject: &reject})
		}
	}
	ack := func(index uint64) func(*leader) { return respond(term, index, false) }
	reject := func(index uint64) func(*leader) { return respond(term, index, true) }
	wait := func(beats time.Duration) func(*leader) { return func(l *leader) { time.Sleep(beats * l.Heartbeat) } }
	start := step{func(l *leader) { l.Start(&raftpb.Message{To: new(follower), Term: new(term)}) }, "[0/0+0]"}
	begin := step{ack(2), "[2/2+1 3/3+1]"}
	resume, depose := step{func(l *leader) { l.resumed.Store(true) }, "[]"}, step{func(l *leader) { l.term.Add(1) }, "[]"}
	overtaken, careful := step{reject(3), "[retry]"}, step{ack(2), "[2/2+2]"}
	const enough = 4*messageBytes + 1000
	for name, c := range map[string]struct {
		maxBytes int64
		steps    []step
	}{
		"complete":          {enough, []step{begin, {ack(3), "[4/4+1]"}, {ack(5), "[5/5+1]"}, resume, {ack(6), "[]"}, {wait(1), "[]"}}},
		"too large":         {enough - 1000, []step{{ack(2), "[snapshot]"}}},
		"new member":        {2 * enough, []step{{ack(0), "[snapshot]"}}},
		"bootstrapped":      {2 * enough, []step{{ack(1), "[snapshot]"}}},
		"another history":   {enough, []step{begin, {reject(2), "[snapshot]"}}},
		"lost probe":        {enough, []step{{wait(1), "[0/0+0]"}, begin}},
		"lost append":       {enough, []step{begin, {wait(1), "[4/4+0]"}, {reject(4), "[retry]"}}},
		"reordered appends": {enough, []step{begin, overtaken, start, careful, {wait(9), "[]"}, {reject(3), "[]"}, {ack(4), "[4/4+2]"}}},
		"repeated failures": {enough, []step{
			begin, overtaken, start, careful, {wait(10), "[4/4+0]"}, {reject(4), "[retry]"}, start, careful, {reject(4), "[snapshot]"}, start, begin,
		}},
		"stale responses":  {enough, []step{{reject(2), "[]"}, {respond(term-1, 4, false), "[]"}, begin}},
		"earlier appends":  {enough, []step{begin, {ack(5), "[5/5+1]"}}},
		"silent follower":  {enough, []step{begin, {wait(maxSilence - 1), "4/4+0]"}, {wait(1), "retry]"}}},
		"deposed leader":   {enough, []step{begin, depose, {ack(4), "[]"}}},
		"repeated request": {enough, []step{begin, start, {wait(1), "[0/0+0]"}, begin}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t, c.maxBytes)
			for i, s := range append([]step{start}, c.steps...) {
				s.do(l)
				var got []string
				for synctest.Wait(); len(l.events) > 0; {
					got = append(got, <-l.events)
				}
				NewWithT(t).Expect(fmt.Sprint(got)).To(HaveSuffix(s.want), "%s, step %d", name, i)
			}
		})
	}
}
