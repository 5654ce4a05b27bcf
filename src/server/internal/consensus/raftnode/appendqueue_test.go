package raftnode

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// The reference is two lists of terms: the log in memory, and the one that the appender's work leaves on disk. Appends overwrite
// entries that are queued, being written or synced (tikv#17055).
func TestSyncedIndexAgainstReference(t *testing.T) {
	data := make([]byte, minStepBytes)
	for seed := range uint64(200) {
		r, q := rand.New(rand.NewPCG(seed, 0)), new(appendQueue)
		q.init(0)
		var memory, disk []uint64
		var writing []appendWork
		for term := uint64(1); term < 20; {
			switch choice := r.IntN(10); {
			case choice < 7:
				if choice == 0 {
					memory, term = memory[:r.IntN(len(memory)+1)], term+1
				}
				var w appendWork
				for range 1 + r.IntN(3) {
					memory = append(memory, term)
					w.entries = append(w.entries, &raftpb.Entry{Index: new(uint64(len(memory))), Term: new(term), Data: data[:r.IntN(len(data))]})
				}
				q.push(w)
			case writing != nil:
				for _, w := range writing {
					for _, e := range w.entries {
						disk = append(disk[:e.GetIndex()-1], e.GetTerm())
					}
				}
				writing = nil
				q.written()
			case q.len() > 0:
				writing, _ = q.take(nil, r.Int64N(4*minStepBytes))
			}
			equal := 0
			for equal < min(len(memory), len(disk)) && memory[equal] == disk[equal] {
				equal++
			}
			if _, synced := q.pending(); synced != uint64(equal) {
				t.Fatalf("seed %d: the synced index is %d, but memory has %v and the disk %v", seed, synced, memory, disk)
			}
		}
	}
}

func TestQueuedAppendsShareOneAcknowledgement(t *testing.T) {
	w, q := NewWithT(t), new(appendQueue)
	q.init(0)
	response := func(kind raftpb.MessageType, term, index uint64) *raftpb.Message {
		return &raftpb.Message{Type: kind.Enum(), To: new(uint64(2)), Term: new(term), Index: new(index)}
	}
	responses := []*raftpb.Message{
		response(raftpb.MsgAppResp, 1, 7), response(raftpb.MsgAppResp, 1, 9), response(raftpb.MsgAppResp, 1, 8),
		response(raftpb.MsgVoteResp, 2, 0), response(raftpb.MsgAppResp, 2, 5), response(raftpb.MsgAppResp, 3, 6),
	}
	for _, r := range responses {
		q.push(appendWork{responses: []*raftpb.Message{r}})
	}
	work, _ := q.take(nil, minStepBytes)
	w.Expect(work).To(HaveLen(1))
	w.Expect(work[0].responses).To(Equal(slices.Concat(responses[1:2], responses[3:])))
}

// A crash may follow any step, and must leave a valid WAL whose acknowledgement is not sent yet.
func TestLargeAppendIsSyncedInSteps(t *testing.T) {
	w, q := NewWithT(t), new(appendQueue)
	q.init(0)
	const entries, commit = 30, 20
	large := appendWork{
		state:     &raftpb.HardState{Term: new(uint64(3)), Commit: new(uint64(commit))},
		responses: []*raftpb.Message{{Type: raftpb.MsgAppResp.Enum(), Index: new(uint64(entries))}}, synced: make(chan struct{}),
	}
	for i := range uint64(entries) {
		large.entries = append(large.entries, &raftpb.Entry{Index: new(i + 1), Data: make([]byte, minStepBytes/3)})
	}
	q.push(large)
	for last := uint64(3); last <= entries; last += 3 {
		work, _ := q.take(nil, minStepBytes)
		q.written()
		_, synced := q.pending()
		w.Expect(work).To(HaveLen(1))
		w.Expect([]uint64{synced, work[0].state.GetTerm(), work[0].state.GetCommit()}).To(Equal([]uint64{last, 3, min(last, commit)}))
		w.Expect([]bool{work[0].responses != nil, work[0].synced != nil}).To(HaveEach(last == entries))
	}
}

func TestStepFollowsTheDisk(t *testing.T) {
	const target = 500 * time.Millisecond
	for name, c := range map[string]struct {
		latency        time.Duration
		bytesPerSecond float64
		want           int64
	}{
		"fast":      {time.Millisecond, 1e9, maxStepBytes},
		"distant":   {300 * time.Millisecond, 100e6, 20e6},
		"throttled": {0, 4e6, 2e6},
		"very slow": {0, 1e5, minStepBytes},
	} {
		for _, step := range []int64{minStepBytes, maxStepBytes} {
			for range 20 {
				step = nextStep(step, step, c.latency+time.Duration(float64(step)/c.bytesPerSecond*float64(time.Second)), target)
				step = nextStep(step, 100, c.latency, target)
			}
			NewWithT(t).Expect(step).To(BeNumerically("~", c.want, c.want/100), name)
		}
	}
}

// workOf returns an append of one entry that counts as so many bytes.
func workOf(index uint64, bytes int) appendWork {
	return appendWork{entries: []*raftpb.Entry{{Index: &index, Data: make([]byte, bytes-entryOverheadBytes)}}}
}

func TestQueuedAppendsMergeUpToOneStep(t *testing.T) {
	w, q := NewWithT(t), new(appendQueue)
	q.init(0)
	first, second := workOf(1, minStepBytes/2), workOf(2, minStepBytes/2)
	first.state, second.state = &raftpb.HardState{Commit: new(uint64(1))}, &raftpb.HardState{Commit: new(uint64(2))}
	for _, work := range []appendWork{first, second, {}, workOf(3, entryOverheadBytes)} {
		q.push(work)
	}
	all, synced := q.pending()
	w.Expect(all.bytes).To(BeEquivalentTo(minStepBytes + entryOverheadBytes))
	w.Expect(synced).To(BeZero())

	work, changes := q.take(nil, minStepBytes)
	w.Expect(work).To(HaveLen(1))
	w.Expect(work[0].entries).To(HaveLen(2))
	w.Expect(work[0].state).To(BeIdenticalTo(second.state))
	w.Expect(changes.bytes).To(BeEquivalentTo(minStepBytes))
}

func TestWriteWakesEveryWaiterAndTheLastOneEndsBusy(t *testing.T) {
	w, q := NewWithT(t), new(appendQueue)
	q.init(0)
	q.push(workOf(1, minStepBytes))
	q.push(workOf(2, minStepBytes))
	for _, busy := range []bool{true, false} {
		waiters := []<-chan struct{}{q.nextWrite(2, 0), q.nextWrite(2, 0)}
		q.take(nil, minStepBytes)
		w.Expect(waiters).To(HaveEach(Not(BeClosed())))
		q.written()
		w.Expect(waiters).To(HaveEach(BeClosed()))
		w.Expect(q.busy.Load()).To(Equal(busy))
	}
	w.Expect(q.nextWrite(2, 0)).To(BeNil())
}
