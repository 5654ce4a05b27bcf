package ordering

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
)

// members are some that answer in turn, each from the revision that it has. Writes go to the newest.
type members struct {
	pb.KVClient
	revisions []atomic.Int64
	next      atomic.Uint32
	writes    atomic.Int64
}

func newMembers(revisions ...int64) *members {
	m := &members{revisions: make([]atomic.Int64, len(revisions))}
	for i, r := range revisions {
		m.revisions[i].Store(r)
	}
	return m
}

func (m *members) header() *pb.ResponseHeader {
	i := int(m.next.Add(1)) % len(m.revisions)
	return &pb.ResponseHeader{MemberId: uint64(i), Revision: m.revisions[i].Load()}
}

func (m *members) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	h := m.header()
	if !r.Serializable {
		for i := range m.revisions {
			h.Revision = max(h.Revision, m.revisions[i].Load())
		}
	}
	return &pb.RangeResponse{Header: h}, nil
}

func (m *members) Put(context.Context, *pb.PutRequest, ...grpc.CallOption) (*pb.PutResponse, error) {
	m.writes.Add(1)
	return &pb.PutResponse{Header: &pb.ResponseHeader{Revision: m.revisions[0].Add(1)}}, nil
}

func (m *members) Txn(_ context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	if len(r.Success) > 0 && r.Success[0].GetRequestPut() != nil {
		m.writes.Add(1)
	}
	return &pb.TxnResponse{Header: m.header()}, nil
}

func again(client.Op, client.OpResponse, int64) error { return nil }

// TestNeverBack: many readers, members that are behind by chance, writers in between. No reader sees a revision below one that was
// returned to anybody before his read began.
func TestNeverBack(t *testing.T) {
	m := newMembers(10, 8, 9)
	kv := NewKV(client.NewKVFromKVClient(m, nil), again)
	var newest atomic.Int64
	saw := func(revision int64) {
		for old := newest.Load(); revision > old && !newest.CompareAndSwap(old, revision); old = newest.Load() {
		}
	}
	var all sync.WaitGroup
	for seed := range uint64(4) {
		all.Go(func() {
			rnd := rand.New(rand.NewPCG(1, seed))
			for range 2000 {
				before := newest.Load()
				switch rnd.IntN(4) {
				case 0:
					r, err := kv.Put(t.Context(), "k", "v")
					if err != nil {
						t.Error(err)
						return
					}
					saw(r.Header.Revision)
				case 1:
					m.revisions[1+rnd.IntN(2)].Store(m.revisions[0].Load()) // a follower catches up
				default:
					var h *pb.ResponseHeader
					if rnd.IntN(2) == 0 {
						r, err := kv.Get(t.Context(), "k", client.WithSerializable())
						if err != nil {
							t.Error(err)
							return
						}
						h = r.Header
					} else {
						r, err := kv.Txn(t.Context()).Then(client.OpGet("k", client.WithSerializable())).Commit()
						if err != nil {
							t.Error(err)
							return
						}
						h = r.Header
					}
					if h.Revision < before {
						t.Errorf("revision %d after %d", h.Revision, before)
						return
					}
					saw(h.Revision)
				}
			}
		})
	}
	all.Wait()
}

func TestViolation(t *testing.T) {
	m := newMembers(5, 9)
	refused := errors.New("refused")
	var told []string
	kv := NewKV(client.NewKVFromKVClient(m, nil), func(op client.Op, resp client.OpResponse, prevRev int64) error {
		told = append(told, fmt.Sprintf("%s: %d after %d", op.KeyBytes(), resp.Get().Header.Revision, prevRev))
		return refused
	})
	if r, err := kv.Get(t.Context(), "k", client.WithSerializable()); err != nil || r.Header.Revision != 9 {
		t.Fatalf("%v, %v", r, err)
	}
	if r, err := kv.Get(t.Context(), "k", client.WithSerializable()); err != refused || r != nil {
		t.Errorf("%v, %v", r, err)
	}
	if fmt.Sprint(told) != "[k: 5 after 9]" {
		t.Errorf("told: %q", told)
	}
}

// TestWritesAreMadeOnce: a second attempt would make the change again.
func TestWritesAreMadeOnce(t *testing.T) {
	m := newMembers(5, 9)
	kv := NewKV(client.NewKVFromKVClient(m, nil), again)
	for range 4 {
		if _, err := kv.Txn(t.Context()).Then(client.OpPut("k", "v")).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	if n := m.writes.Load(); n != 4 {
		t.Errorf("%d transactions", n)
	}
}

func TestEndOfTheContext(t *testing.T) {
	m := newMembers(5, 9)
	ctx, cancel := context.WithCancel(t.Context())
	kv := NewKV(client.NewKVFromKVClient(m, nil), func(client.Op, client.OpResponse, int64) error {
		cancel()
		return nil
	})
	for range 2 {
		if _, err := kv.Get(ctx, "k", client.WithSerializable()); err != nil && err != context.Canceled {
			t.Error(err)
		}
	}
	if ctx.Err() == nil {
		t.Error("no violation")
	}
}

func TestSearch(t *testing.T) {
	m := newMembers(5, 9, 5)
	s := &revisionSearch{endpoints: func() []string { return []string{"0", "1", "2"} }, revision: func(endpoint string) int64 {
		return m.revisions[endpoint[0]-'0'].Load()
	}}
	kv := NewKV(client.NewKVFromKVClient(m, nil), func(_ client.Op, _ client.OpResponse, prevRev int64) error { return s.checkRetry(prevRev) })
	get := func() (int64, error) {
		r, err := kv.Get(t.Context(), "k", client.WithSerializable())
		return r.GetHeader().GetRevision(), err
	}
	for range 100 { // more often than any count of attempts may bound for the life of the client
		if revision, err := get(); err != nil || revision != 9 {
			t.Fatalf("revision %d, %v", revision, err)
		}
	}
	m.revisions[1].Store(5)
	if _, err := get(); err != ErrNoGreaterRev {
		t.Errorf("%v when no member has the revision", err)
	}
	m.revisions[2].Store(10)
	if revision, err := get(); err != nil || revision != 10 {
		t.Errorf("revision %d, %v after a member came up", revision, err)
	}
}
