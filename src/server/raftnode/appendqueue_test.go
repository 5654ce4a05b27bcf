package raftnode

import (
	"math/rand/v2"
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
)

// The reference is two lists of terms: the log in memory, and the one that the appender's work leaves on disk. Appends overwrite
// entries that are queued, being written or synced (tikv#17055).
func TestSyncedIndexAgainstReference(t *testing.T) {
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
					w.entries = append(w.entries, &raftpb.Entry{Index: new(uint64(len(memory))), Term: new(term)})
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
				writing = q.takeAll(nil)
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
	work := q.takeAll(nil)
	w.Expect(work).To(HaveLen(1))
	w.Expect(work[0].responses).To(Equal(slices.Concat(responses[1:2], responses[3:])))
}
