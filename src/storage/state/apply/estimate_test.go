package apply

import (
	"math"
	"slices"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
)

func TestEstimateCorrectsForTheFirstWritesOfARequest(t *testing.T) {
	m := newMachine(t)
	m.putAll(t, "a", "1")
	stored := m.cost(t, "a")
	after := func(n int, write any, ops ...*pb.RequestOp) *pb.TxnRequest {
		return txn(append(slices.Repeat([]*pb.RequestOp{op(write)}, n), ops...)...)
	}
	written, readWritten, readStored := op(put("new", "value")), op(get("new", 0)), op(get("a", 0))
	own := mvcc.Cost{Kvs: 1, Bytes: 3 + 5 + rowOverheadBytes}
	keysOnly := op(&pb.RangeRequest{Key: []byte("new"), KeysOnly: true})
	for name, c := range map[string]struct {
		request any
		want    mvcc.Cost
	}{
		"no transaction or delete":    {put("a", "2"), mvcc.Cost{}},
		"put without prev_kv":         {txn(op(put("a", "2"))), mvcc.Cost{}},
		"its own put":                 {txn(written, readWritten), own},
		"the key of its own put":      {txn(written, keysOnly), mvcc.Cost{Kvs: 1, Bytes: 3 + rowOverheadBytes}},
		"the last put that counts":    {after(estimateMaxWrites-1, put("x", ""), written, readWritten), own},
		"a put beyond the bound":      {after(estimateMaxWrites, put("x", ""), written, readWritten), mvcc.Cost{}},
		"the last delete that counts": {after(estimateMaxWrites-1, del("x"), op(del("a")), readStored), mvcc.Cost{}},
		"a delete beyond the bound":   {after(estimateMaxWrites, del("x"), op(del("a")), readStored), stored},
	} {
		NewWithT(t).Expect(m.Estimate(t.Context(), entry(c.request), nil, math.MaxInt64)).To(Equal(c.want), name)
	}
}

func TestEstimateKeepsToItsLimits(t *testing.T) {
	w, m := NewWithT(t), newMachine(t)
	m.putAll(t, "a", "1")
	one, read := m.cost(t, "a"), op(get("a", 0))
	w.Expect(m.Estimate(t.Context(), entry(txn(read, read, read)), nil, one.Bytes)).
		To(Equal(mvcc.Cost{Kvs: 2, Bytes: 2 * one.Bytes}), "it stops only when the maximum is exceeded")
	for _, r := range []*pb.TxnRequest{txn(op(everything())), {Compare: []*pb.Compare{compare("a", "z", gt, version(0))}}} {
		w.Expect(m.Estimate(t.Context(), entry(r), exhausted(), math.MaxInt64)).Error().To(MatchError(mvcc.ErrLimit), "%v", r)
	}
	m.expectNoPins(t)
}

func TestCoversAgreesWithTheKeysOfBothRanges(t *testing.T) {
	keys := []string{"a", "b", "c", "d", "e"}
	has := func(r [2]string, key string) bool {
		return key == r[0] || key > r[0] && (key < r[1] || r[1] == "\x00")
	}
	var ranges [][2]string
	for i, key := range keys {
		for _, end := range append([]string{"", "\x00"}, keys[i+1:]...) {
			ranges = append(ranges, [2]string{key, end})
		}
	}
	for _, outer := range ranges {
		for _, inner := range ranges {
			want := !slices.ContainsFunc(keys, func(key string) bool {
				return has(inner, key) && !has(outer, key) || has(inner, key+"x") && !has(outer, key+"x")
			})
			if got := covers([]byte(outer[0]), []byte(outer[1]), []byte(inner[0]), []byte(inner[1])); got != want {
				t.Errorf("%q covers %q: %v, want %v", outer, inner, got, want)
			}
		}
	}
}
