package leasing

import (
	"fmt"
	"math/rand/v2"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
)

// TestChanges holds the intervals to the keys of the operations one by one.
func TestChanges(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	key := func() []byte { return []byte(fmt.Sprintf("%02d", rnd.IntN(100))) }
	within := func(i interval, k string) bool {
		switch string(i.end) {
		case "":
			return k == string(i.key)
		case fromKey:
			return k >= string(i.key)
		}
		return k >= string(i.key) && k < string(i.end)
	}
	for range 2000 {
		r := &pb.TxnRequest{}
		var each []interval
		for range rnd.IntN(100) {
			i := interval{key: key()}
			op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: i.key}}}
			if rnd.IntN(20) == 0 {
				i.end = [][]byte{key(), []byte(fromKey)}[rnd.IntN(8)/7]
				op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: i.key, RangeEnd: i.end}}
			}
			each = append(each, i)
			if r.Failure = append(r.Failure, op); rnd.IntN(50) == 0 {
				r = &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}}}
			}
		}
		all := writeSet(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}})
		if len(all) > maxIntervals {
			t.Fatalf("%d intervals", len(all))
		}
		for n := range 100 {
			k := fmt.Sprintf("%02d", n)
			var want bool
			for _, i := range each {
				want = want || within(i, k)
			}
			var times int
			for _, i := range all {
				if within(i, k) {
					times++
				}
			}
			if times > 1 || want && times == 0 || !want && times > 0 && len(all) > 1 {
				t.Fatalf("%s is in %d of %q, and is changed: %v\n%q", k, times, all, want, each)
			}
		}
	}
}
