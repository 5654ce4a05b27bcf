package apply

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/storage/mvcc"
)

// complete runs the deferred reads of a result, puts their key-values into the response, and releases them.
func (m *machine) complete(t *testing.T, result Result) {
	t.Helper()
	w := NewWithT(t)
	if result.Reads == nil {
		return
	}
	defer result.Reads.Release()
	cost, err := result.Reads.Measure(t.Context(), m.State, nil, math.MaxInt64)
	w.Expect(err).NotTo(HaveOccurred())
	for i := range result.Reads.List {
		read := &result.Reads.List[i]
		var kvs []*mvccpb.KeyValue
		w.Expect(read.Run(t.Context(), m.State, nil, appendTo(&kvs))).To(Succeed())
		switch response := read.Response.(type) {
		case *pb.RangeResponse:
			response.Kvs = kvs
		case *pb.DeleteRangeResponse:
			response.PrevKvs = kvs
		case *pb.PutResponse:
			if len(kvs) > 0 {
				response.PrevKv = kvs[0]
			}
		}
		cost.Bytes -= int64((&pb.RangeResponse{Kvs: kvs}).SizeVT())
	}
	w.Expect(cost.Bytes).To(BeNumerically(">=", 0), "the cost is an upper bound")
}

// TestDeferredReadsSeeWhatTheirOperationsSaw runs the reads only after later requests and a compaction of everything.
func TestDeferredReadsSeeWhatTheirOperationsSaw(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			w := NewWithT(t)
			s := scribe{r: rand.New(rand.NewPCG(seed, 9))}
			inline, deferring := newMachine(t), newMachine(t)
			deferred := 0
			for range 12 {
				var want, got []Result
				both := func(r *pb.InternalRaftRequest) {
					want = append(want, inline.apply(proto.CloneOf(r)))
					got = append(got, deferring.ApplyDeferring(proto.CloneOf(r), deferring.index+1))
					deferring.commit()
				}
				for range 40 {
					s.revision = inline.KV.Revision()
					if s.r.IntN(3) == 0 {
						both(entry(put(s.key(), strings.Repeat("v", inlineBytes))))
					} else if r := s.next(); r.Alarm == nil {
						both(r)
					}
				}
				both(entry(put("k", "")))
				both(entry(&pb.CompactionRequest{Revision: inline.KV.Revision()}))
				removed(t, want[len(want)-1]) // gives the other compaction time too
				for i := range want {
					w.Expect(errors.Is(got[i].Err, want[i].Err)).To(BeTrue(), "%v and %v", got[i].Err, want[i].Err)
					w.Expect(want[i].Reads).To(BeNil())
					if got[i].Reads != nil {
						deferred++
					}
					deferring.complete(t, got[i])
					if response, ok := want[i].Response.(proto.Message); ok {
						w.Expect(proto.Equal(got[i].Response.(proto.Message), response)).To(BeTrue(), "request %d", i)
					}
				}
				removed(t, got[len(got)-1])
			}
			w.Expect(deferred).To(BeNumerically(">", 20))
			w.Expect(deferring.fingerprint(t)).To(Equal(inline.fingerprint(t)))
		})
	}
}

func TestWhichReadsAreDeferred(t *testing.T) {
	m := newMachine(t)
	for i := range 2 * inlineKeys {
		m.Apply(entry(put(fmt.Sprintf("k%04d", i), "v")), m.index+1, false)
	}
	m.putAll(t, "half", strings.Repeat("v", inlineBytes/2))
	many := func(r *pb.RangeRequest) *pb.RequestOp {
		r.Key, r.RangeEnd = []byte("k"), []byte("l")
		return op(r)
	}
	for name, c := range map[string]struct {
		ops      []*pb.RequestOp
		deferred int
	}{
		"one key":               {[]*pb.RequestOp{op(get("half", 0))}, 0},
		"the bound is shared":   {[]*pb.RequestOp{op(get("half", 0)), op(get("half", 0)), op(get("k0001", 0))}, 2},
		"limit 1":               {[]*pb.RequestOp{many(&pb.RangeRequest{Limit: 1})}, 0},
		"a count after a list":  {[]*pb.RequestOp{many(&pb.RangeRequest{}), many(&pb.RangeRequest{CountOnly: true})}, 1},
		"a count in the past":   {[]*pb.RequestOp{many(&pb.RangeRequest{CountOnly: true, Revision: 5})}, 1},
		"a sort with limit 1":   {[]*pb.RequestOp{many(&pb.RangeRequest{Limit: 1, SortOrder: pb.RangeRequest_DESCEND})}, 1},
		"a short sort by value": {[]*pb.RequestOp{many(&pb.RangeRequest{Limit: 1, SortTarget: pb.RangeRequest_VALUE})}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := NewWithT(t)
			request := entry(txn(append(c.ops, op(put("other", "")))...))
			result := m.ApplyDeferring(request, m.index+1)
			defer result.Reads.Release()
			if c.deferred == 0 {
				w.Expect(result.Reads).To(BeNil())
				return
			}
			w.Expect(result.Reads.List).To(HaveLen(c.deferred))
			other := newMachine(t).State
			w.Expect(result.Reads.List[0].Run(t.Context(), other, nil, nil)).To(MatchError(ErrStateReplaced))
			w.Expect(result.Reads.Measure(t.Context(), other, nil, math.MaxInt64)).Error().To(MatchError(ErrStateReplaced))
		})
	}
}

func TestNothingIsReadForAResponseThatNobodyWants(t *testing.T) {
	w := NewWithT(t)
	m := newMachine(t)
	m.putAll(t, "a", "1", "b", "1", "c", "1")
	replace := &pb.PutRequest{Key: []byte("a"), PrevKv: true}
	result := m.Apply(entry(txn(op(replace), op(&pb.DeleteRangeRequest{Key: []byte("b"), PrevKv: true}))), m.index+1, false)
	w.Expect(result.Reads).To(BeNil())
	ops := result.Response.(*pb.TxnResponse).Responses
	w.Expect(ops[0].GetResponsePut().PrevKv).To(BeNil())
	w.Expect(ops[1].GetResponseDeleteRange().PrevKvs).To(BeEmpty())
	w.Expect(m.Apply(entry(replace), m.index+1, false).Response.(*pb.PutResponse).PrevKv).To(BeNil())
	w.Expect(m.values(t)).To(Equal(map[string]string{"a": "", "c": "1"}))
}

func TestAComparisonStopsAtItsFirstFailure(t *testing.T) {
	w := NewWithT(t)
	m := newMachine(t)
	for i := range 2 * inlineKeys {
		m.Apply(entry(put(fmt.Sprintf("k%04d", i), "v")), m.index+1, false)
	}
	w.Expect(holds(t.Context(), m.KV, newResponder(readSmall), compare("k", "l", eq, value("w")))).To(BeFalse())
	w.Expect(holds(t.Context(), m.KV, newResponder(readSmall), compare("k", "l", eq, value("v")))).Error().To(MatchError(mvcc.ErrLimit))
}

func TestEstimate(t *testing.T) {
	const rowBytes = 10_000
	m, value := newMachine(t), strings.Repeat("v", rowBytes)
	m.putAll(t, "a", value, "b", value, "c", value)
	list := func(key, end string) *pb.RequestOp {
		return op(&pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end)})
	}
	take := func(key, end string) *pb.DeleteRangeRequest {
		return &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end), PrevKv: true}
	}
	either := func(c *pb.Compare) *pb.TxnRequest {
		return &pb.TxnRequest{Compare: []*pb.Compare{c}, Success: []*pb.RequestOp{list("a", "z")}, Failure: []*pb.RequestOp{list("a", "")}}
	}
	for name, c := range map[string]struct {
		request any
		rows    int
	}{
		"delete":                       {take("a", "c"), 2},
		"delete without prev_kv":       {del("a"), 0},
		"put with prev_kv":             {txn(op(&pb.PutRequest{Key: []byte("a"), PrevKv: true})), 1},
		"success":                      {either(compare("a", "", eq, version(1))), 3},
		"nested failure":               {txn(op(either(compare("a", "", eq, version(2))))), 1},
		"reads of its own put":         {txn(list("d", ""), op(put("d", value)), list("d", ""), list("c", "e"), list("c", "d")), 4},
		"reads of what it deleted":     {txn(op(take("a", "c")), op(take("a", "c")), list("b", ""), list("a", "b"), list("c", "")), 3},
		"a read beyond its delete":     {txn(op(take("a", "aa")), list("aa", "\x00")), 3},
		"a read after a full delete":   {txn(op(take("a", "\x00")), list("b", "\x00")), 3},
		"the past of what it deleted":  {txn(op(del("a")), op(get("a", 2))), 1},
		"a range at a future revision": {txn(list("a", "z"), op(get("a", 99))), 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := NewWithT(t)
			cost, err := m.Estimate(t.Context(), entry(c.request), nil, math.MaxInt64)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(cost.Kvs).To(BeEquivalentTo(c.rows))
			w.Expect(cost.Bytes / rowBytes).To(BeEquivalentTo(c.rows))
			w.Expect(m.Estimate(t.Context(), entry(c.request), nil, -1)).To(BeZero(), "nothing is measured beyond the maximum")
		})
	}
}

func TestDeferredReadsKeepToTheirLimits(t *testing.T) {
	w, m := NewWithT(t), newMachine(t)
	m.putAll(t, "a", "1")
	one := m.cost(t, "a").Bytes
	_, reads, err := m.ReadTxn(t.Context(), txn(op(everything()), op(everything()), op(everything())), nil)
	w.Expect(err).NotTo(HaveOccurred())
	defer reads.Release()
	for maxBytes, measured := range map[int64]int64{one - 1: 1, one: 2, math.MaxInt64: 3} {
		want := mvcc.Cost{Kvs: measured, Bytes: measured * one}
		w.Expect(reads.Measure(t.Context(), m.State, nil, maxBytes)).To(Equal(want), "a maximum of %d bytes", maxBytes)
	}
	w.Expect(reads.Measure(t.Context(), m.State, exhausted(), math.MaxInt64)).Error().To(MatchError(mvcc.ErrLimit))
	w.Expect(reads.List[0].Run(t.Context(), m.State, exhausted(), func([]byte) error { return nil })).To(MatchError(mvcc.ErrLimit))
}

func TestInlineReadsMayUseTheirWholeBudget(t *testing.T) {
	w, p := NewWithT(t), newResponder(readSmall)
	w.Expect([]bool{p.Visit(inlineKeys), p.Visit(1)}).To(Equal([]bool{true, false}))
	w.Expect([]bool{p.Allocate(inlineBytes), p.Allocate(1)}).To(Equal([]bool{true, false}))
}

func TestApplyCompletesReadsThatApplyDeferringOnlyCounts(t *testing.T) {
	const keys = inlineKeys + 1
	w, m := NewWithT(t), newMachine(t)
	for i := range keys {
		m.Apply(entry(put(fmt.Sprint(i), "")), m.index+1, false)
	}
	result := m.Apply(entry(txn(op(everything()))), m.index+1, true)
	w.Expect(result.Reads).To(BeNil())
	w.Expect(len(result.Response.(*pb.TxnResponse).Responses[0].GetResponseRange().Kvs)).To(Equal(keys))

	sorted, count := &pb.RangeRequest{Key: []byte("0"), SortTarget: pb.RangeRequest_VALUE}, everything()
	count.CountOnly = true
	result = m.ApplyDeferring(entry(txn(op(sorted), op(everything()), op(count))), m.index+1)
	defer result.Reads.Release()
	ops := result.Response.(*pb.TxnResponse).Responses
	w.Expect(ops[0].GetResponseRange().Kvs).To(HaveLen(1), "a single key needs no sort")
	w.Expect(result.Reads.List).To(HaveLen(1))
	w.Expect([]int64{ops[1].GetResponseRange().Count, ops[2].GetResponseRange().Count}).To(Equal([]int64{keys, keys}))
}
