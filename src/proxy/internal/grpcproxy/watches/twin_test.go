package watches

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// TestAnswersLikeAMember sends random requests through the proxy and directly to the member, while keys change and connections of the proxy
// break. Both streams have to tell the same.
func TestAnswersLikeAMember(t *testing.T) {
	s := newSetup(t, nil, nil)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	g := generator{rand.New(rand.NewPCG(seed, 0))}
	through, direct := record(t, t.Context(), s.proxy), record(t, t.Context(), s.member)
	both := []*recorder{through, direct}
	now, compacted, furthest := s.put("a", ""), int64(0), int64(0)
	// reach waits until both have told everything. A member says nothing about progress while a watch has not begun.
	reach := func() {
		for now < furthest {
			now = s.put("a", "")
		}
		for _, r := range both {
			r.reach(now)
		}
	}
	for _, r := range both {
		r.watch(&pb.WatchCreateRequest{Key: []byte("a")}) // without any, nobody answers requests for progress
	}
	for round := range 40 {
		for range g.IntN(4) {
			q := g.create(now, compacted)
			furthest = max(furthest, q.StartRevision)
			a, b := through.ask(q), direct.ask(q)
			if a.Header.MemberId != b.Header.MemberId || a.Header.Revision != b.Header.Revision {
				t.Errorf("%v: header %v, want %v", q, a.Header, b.Header)
			}
			a.Header, b.Header = nil, nil
			if !proto.Equal(a, b) {
				t.Fatalf("%v: the proxy answers %v, the member %v", q, a, b)
			}
		}
		if round%10 == 9 {
			s.streams.change(nil, cut)
		}
		for range 1 + g.IntN(20) {
			now = g.write(t, s.kv, now)
		}
		if round%15 == 14 && now-10 > compacted {
			reach()
			compacted = now - 10
			s.compact(compacted)
		}
		if id := int64(g.IntN(20)); g.IntN(3) == 0 {
			reach()
			for _, r := range both {
				r.mu.Lock()
				_, known := r.told[id]
				r.mu.Unlock()
				if known {
					if c := r.ask(&pb.WatchCancelRequest{WatchId: id}); !c.Canceled || c.WatchId != id || c.Header.Revision != now {
						t.Fatalf("the cancellation of %d at revision %d was answered by %v", id, now, c)
					}
				}
			}
		}
	}
	reach()
	for _, r := range both {
		r.mu.Lock()
		defer r.mu.Unlock()
	}
	for id, want := range direct.events {
		if got := through.events[id]; !same(got, want) {
			t.Errorf("watch %d: %d events, want %d", id, len(got), len(want))
		}
	}
	if len(through.events) != len(direct.events) || len(direct.events) == 0 {
		t.Errorf("%d watches have heard something, want %d", len(through.events), len(direct.events))
	}
}

type generator struct{ *rand.Rand }

var keys = []string{"a", "b", "c", "d", "e"}

func (g generator) key() []byte { return []byte(keys[g.IntN(len(keys))]) }

func (g generator) create(now, compacted int64) *pb.WatchCreateRequest {
	q := &pb.WatchCreateRequest{Key: g.key(), PrevKv: g.IntN(3) == 0, Fragment: g.IntN(2) == 0, ProgressNotify: g.IntN(2) == 0}
	switch g.IntN(5) {
	case 0:
		q.RangeEnd = []byte{0}
	case 1:
		q.RangeEnd = g.key() // which may be before the key
	case 2:
		q.Key, q.RangeEnd = nil, []byte("c")
	}
	switch g.IntN(5) {
	case 0:
		q.StartRevision = max(now-int64(g.IntN(100)), compacted) // the proxy may still know what is compacted
	case 1:
		q.StartRevision = now + int64(g.IntN(3))
	case 2:
		q.StartRevision = -int64(g.IntN(2))
	}
	if g.IntN(4) == 0 {
		q.WatchId = int64(g.IntN(30))
	}
	for f := range pb.WatchCreateRequest_FilterType_name {
		if g.IntN(6) == 0 {
			q.Filters = append(q.Filters, pb.WatchCreateRequest_FilterType(f))
		}
	}
	return q
}

// write changes one or more keys and returns the revision.
func (g generator) write(t *testing.T, kv pb.KVClient, now int64) int64 {
	t.Helper()
	txn := &pb.TxnRequest{}
	for _, k := range g.Perm(len(keys))[:1+g.IntN(2)] {
		key := []byte(keys[k])
		if g.IntN(3) == 0 {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}})
		} else {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: fmt.Appendf(nil, "at %d", now)}}})
		}
	}
	r, err := kv.Txn(t.Context(), txn)
	if err != nil {
		t.Fatal(err)
	}
	return r.Header.Revision
}
