package check_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

// makeUnknown makes the outcome of an operation unknown.
func makeUnknown(r *history.Record, i int) {
	op := &r.Operations[i]
	op.Outcome, op.Response, op.Return = history.Unknown, nil, op.Call+ms
}

func expectNoFindings(t *testing.T, r *history.Record) {
	t.Helper()
	check.Run(t.Context(), r, check.Options{})
	for _, v := range r.Verdicts {
		if len(v.Findings) > 0 || v.Check == "linearizable" && v.Skipped != "" {
			t.Errorf("%s: %s%s", v.Check, texts(v), v.Skipped)
		}
	}
}

// An operation of unknown outcome, of any kind, takes effect at the revision where the event log has its change.
func TestUnknownOperationsAreFoundInTheLog(t *testing.T) {
	s := mixed(6, 300)
	s.do(0, &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	s.do(1, &pb.LeaseGrantRequest{ID: 9, TTL: 1000})
	s.do(1, &pb.PutRequest{Key: []byte("k1"), Value: []byte("on a lease"), Lease: 9})
	s.do(2, &pb.LeaseRevokeRequest{ID: 9})
	r := s.end()
	for i := range r.Operations {
		switch r.Operations[i].Request.(type) {
		case *pb.RangeRequest:
		default:
			if i%2 == 0 || i > 300 {
				makeUnknown(r, i)
			}
		}
	}
	expectNoFindings(t, r)
}

// An operation of unknown outcome that is not in the event log did not take effect, so a read of its value is a violation.
func TestUnknownOperationsThatWereNotDone(t *testing.T) {
	s := newRecordBuilder(3)
	addBasicOps(s)
	r := s.end()
	r.Operations = append(r.Operations, history.Operation{Client: 7, Member: "m0", Call: 5 * time.Second, Return: 9 * time.Second, Outcome: history.Unknown, Request: put("k0", "never")})
	expectNoFindings(t, r)
	cloneResponse[*pb.RangeResponse](r, 5).Kvs[0].Value = []byte("never")
	if v := runCheck(t, "linearizable", r, check.Options{}); len(v.Findings) != 1 {
		t.Errorf("found %q", texts(v))
	}
}

// Without an event log, the search has to determine which operations took effect.
func TestUnknownOperationsWithoutALog(t *testing.T) {
	s := newRecordBuilder(3)
	addBasicOps(s)
	r := s.end()
	makeUnknown(r, 4)
	r.Watches = nil
	if v := runCheck(t, "linearizable", r, check.Options{}); !v.Passed() {
		t.Errorf("%s%s", texts(v), v.Skipped)
	}
	cloneResponse[*pb.RangeResponse](r, 5).Kvs[0].Value = []byte("x")
	if v := runCheck(t, "linearizable", r, check.Options{}); len(v.Findings) != 1 {
		t.Errorf("found %q", texts(v))
	}
}

// Lease expiries cannot be determined after a hole in the event log, and the verdicts report the hole.
func TestAHoleIsSaid(t *testing.T) {
	s := newRecordBuilder(3)
	s.putWithLease(7, 5)
	addBasicOps(s)
	r := s.end()
	makeUnknown(r, 3) // a put, which the loop below removes from all watches
	for i := range 3 {
		dropRevision(r, i, 4)
	}
	if v := runCheck(t, "linearizable", r, check.Options{}); !strings.Contains(v.Skipped, "4") {
		t.Errorf("judged %q, skipped %q, found %q", v.Judged, v.Skipped, texts(v))
	}
	if v := runCheck(t, "divergence", r, check.Options{}); !strings.Contains(v.Judged, "no watch received 4") {
		t.Errorf("judged %q", v.Judged)
	}
}

// A lock request creates its key before it returns, and may delete the key again.
func TestPartsOfLocks(t *testing.T) {
	s := newRecordBuilder(3)
	s.do(0, &pb.LeaseGrantRequest{ID: 7, TTL: 1000})
	key := "lock/7"
	begin := s.now
	acquire := request(&pb.PutRequest{Key: []byte(key), Lease: 7})
	next, _, _ := s.state.Do(acquire)
	s.apply(next, s.state.Events(acquire))
	s.do(1, put("k", "a"))
	release := request(&pb.DeleteRangeRequest{Key: []byte(key)})
	next, _, _ = s.state.Do(release)
	s.apply(next, s.state.Events(release))
	s.do(1, get(key))
	r := s.end()
	r.Operations = append(r.Operations, history.Operation{Client: 9, Member: "m0", Call: begin, Return: s.now, Outcome: history.Unknown,
		Request: &v3lockpb.LockRequest{Name: []byte("lock"), Lease: 7}})
	expectNoFindings(t, r)
}

// A watch without a start revision starts at some point during its creation.
func TestAWatchMayHearOfWhatHappensWhileItIsMade(t *testing.T) {
	s := newRecordBuilder(3)
	addBasicOps(s)
	w := s.watch("m1", &pb.WatchCreateRequest{Key: []byte("k0")})
	_, response := findResponse(s.Record, 0, 5)
	response = proto.CloneOf(response)
	response.Events[0].PrevKv = nil
	s.deliver(w, response)
	expectNoFindings(t, s.end())
}

// A violation among many operations comes with a visualization of the operations around it.
func TestAViolationHasAPicture(t *testing.T) {
	r := mixed(6, 1000).end()
	for i := 700; ; i++ {
		if a, ok := r.Operations[i].Response.(*pb.RangeResponse); ok && len(a.Kvs) > 0 {
			cloneResponse[*pb.RangeResponse](r, i).Kvs[0].Version++
			break
		}
	}
	dir := t.TempDir()
	v := runCheck(t, "linearizable", r, check.Options{Dir: dir})
	if len(v.Findings) != 1 || v.Findings[0].Picture == "" || len(v.Findings[0].Operations) == 0 {
		t.Fatalf("found %+v", v)
	}
	info, err := os.Stat(filepath.Join(dir, v.Findings[0].Picture))
	if err != nil || info.Size() == 0 || info.Size() > 1<<20 {
		t.Errorf("%v, %v", info, err)
	}
}

func TestUnlockOfAKeyThatIsGoneChangesNothing(t *testing.T) {
	s := mixed(3, 10)
	i := s.do(0, &pb.DeleteRangeRequest{Key: []byte("lock/7")})
	op := &s.Operations[i]
	op.Request = &v3lockpb.UnlockRequest{Key: []byte("lock/7")}
	op.Response = &v3lockpb.UnlockResponse{Header: op.Response.(*pb.DeleteRangeResponse).Header}
	expectNoFindings(t, s.end())
}

// A lock request that times out deletes its key. The deletion must not be attributed to a concurrent revocation that was acknowledged at a
// later revision.
func TestAbandonedLockIsNotBlamedOnALaterRevocation(t *testing.T) {
	s := mixed(3, 10)
	s.do(0, &pb.LeaseGrantRequest{ID: 7, TTL: 1000})
	lock := s.do(0, &pb.PutRequest{Key: []byte("lock/7"), Lease: 7})
	s.Operations[lock].Request = &v3lockpb.LockRequest{Name: []byte("lock"), Lease: 7}
	makeUnknown(s.Record, lock)
	s.do(0, &pb.DeleteRangeRequest{Key: []byte("lock/7")})
	s.Operations = s.Operations[:lock+1] // the member deleted it
	s.do(1, put("other", "x"))
	revoke := s.do(2, &pb.LeaseRevokeRequest{ID: 7})
	s.Operations[revoke].Call = s.Operations[lock].Call
	expectNoFindings(t, s.end())
}

// Simulator seed 3338110544: two deletes of one key timed out, and only the user of the later one had the permission.
func TestUnknownDeleteIsAttributedToAUserWithPermission(t *testing.T) {
	s := newRecordBuilder(3)
	for _, name := range []string{"root", "guest"} {
		s.do(0, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}})
	}
	s.do(0, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	s.do(0, &pb.AuthEnableRequest{})
	s.user = "root"
	s.do(0, put("k", "v"))
	for _, s.user = range []string{"guest", "root"} {
		makeUnknown(s.Record, s.do(0, &pb.DeleteRangeRequest{Key: []byte("k")}))
	}
	r := s.end()
	expectNoFindings(t, r)

	r.Operations[len(r.Operations)-1].User, r.Verdicts = "guest", nil
	if v := runCheck(t, "linearizable", r, check.Options{}); !strings.Contains(texts(v), "permission denied") {
		t.Errorf("a delete that nobody was allowed: found %q", texts(v))
	}
}

// Either request explains the first change, but only the one that was sent first explains the second.
func TestUnknownDeletesTakeEffectInAnyOrder(t *testing.T) {
	s := newRecordBuilder(3)
	s.do(0, put("k1", "v"))
	single := s.do(0, &pb.DeleteRangeRequest{Key: []byte("k1")})
	s.do(0, put("k2", "v"))
	ranged := s.do(1, &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	s.Operations[ranged].Call = s.Operations[single].Call - 1
	makeUnknown(s.Record, single)
	makeUnknown(s.Record, ranged)
	expectNoFindings(t, s.end())
}

// The transaction was sent first, and could have made the deletion too. Only it explains the put.
func TestUnknownTransactionYieldsADeletion(t *testing.T) {
	s := newRecordBuilder(3)
	s.do(0, put("k", "v"))
	deletion := s.do(0, &pb.DeleteRangeRequest{Key: []byte("k")})
	txn := s.do(1, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte("k"), Target: pb.Compare_CREATE, Result: pb.Compare_GREATER}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("k")}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put("other", "w")}}},
	})
	s.Operations[txn].Call = s.Operations[deletion].Call - 1
	makeUnknown(s.Record, deletion)
	makeUnknown(s.Record, txn)
	expectNoFindings(t, s.end())
}
