package check_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

// rule is a violation to inject into a record, the check that must detect it, and a substring of the expected finding.
type rule struct {
	name, check, want string
	mutate            func(s *recordBuilder) *history.Record
}

// mutated returns a function that builds the record of addBasicOps and applies mutate to it. Clients 0 to 2 run these operations in order,
// on k0 unless noted: put a, put b, put c (k1), get, put d, get.
func mutated(mutate func(r *history.Record)) func(*recordBuilder) *history.Record {
	return func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		r := s.end()
		mutate(r)
		return r
	}
}

// addBasicOps adds six operations that do not overlap in time.
func addBasicOps(s *recordBuilder) {
	for i, m := range []proto.Message{put("k0", "a"), put("k0", "b"), put("k1", "c"), get("k0"), put("k0", "d"), get("k0")} {
		s.now += time.Second
		s.do(i%3, m)
	}
}

// cloneResponse replaces the response of an operation with a copy that the caller may modify, and returns the copy.
func cloneResponse[T proto.Message](r *history.Record, i int) T {
	own := proto.Clone(r.Operations[i].Response).(T)
	r.Operations[i].Response = own
	return own
}

// findResponse returns the index of the response in which a watch received a revision. It replaces the response with a copy that the caller
// may modify, and returns that too.
func findResponse(r *history.Record, watch int, revision int64) (int, *pb.WatchResponse) {
	w := &r.Watches[watch]
	for i, h := range w.Heard {
		if len(h.Response.Events) > 0 && h.Response.Events[0].Kv.ModRevision == revision {
			w.Heard[i].Response = proto.CloneOf(h.Response)
			return i, w.Heard[i].Response
		}
	}
	panic("there is no such revision")
}

func dropRevision(r *history.Record, watch int, revision int64) {
	i, _ := findResponse(r, watch, revision)
	w := &r.Watches[watch]
	w.Heard = append(w.Heard[:i:i], w.Heard[i+1:]...)
}

func insert(r *history.Record, watch, at int, response *pb.WatchResponse) {
	w := &r.Watches[watch]
	w.Heard = append(w.Heard[:at:at], append([]history.Heard{{At: w.Heard[at-1].At + 1, Response: response}}, w.Heard[at:]...)...)
}

var responseRules = []rule{
	{"a stale read", "linearizable", "expected a linearization of all operations", mutated(func(r *history.Record) {
		stale := proto.CloneOf(r.Operations[3].Response.(*pb.RangeResponse)) // the read before the last put
		r.Operations[5].Response = stale
	})},
	{"a stale read, by its revision", "realtime", "expected at least 5", mutated(func(r *history.Record) {
		r.Operations[5].Response = proto.CloneOf(r.Operations[3].Response.(*pb.RangeResponse))
	})},
	{"a read of another value", "linearizable", "expected RangeResponse", mutated(func(r *history.Record) {
		cloneResponse[*pb.RangeResponse](r, 3).Kvs[0].Value = []byte("x")
	})},
	{"a read of another value, by the log", "serializable", "does not match the event log at revision 4", mutated(func(r *history.Record) {
		cloneResponse[*pb.RangeResponse](r, 3).Kvs[0].Value = []byte("x")
	})},
	{"a serializable read of what never was", "serializable", "does not match the event log", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		i := s.do(1, &pb.RangeRequest{Key: []byte("k0"), Serializable: true})
		r := s.Record
		cloneResponse[*pb.RangeResponse](r, i).Kvs = nil
		return s.end()
	}},
	{"a read from the future", "serializable", "before it was requested", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		i := s.do(1, &pb.RangeRequest{Key: []byte("k1"), Serializable: true})
		s.Operations[i].Call, s.Operations[i].Return = ms, 2*ms
		return s.end()
	}},
	{"a write that is acknowledged with other changes", "serializable", "expected the changes", mutated(func(r *history.Record) {
		for i := range 3 {
			_, response := findResponse(r, i, 5)
			response.Events[0].Kv.Value = []byte("x")
		}
	})},
	{"a write that is done twice", "requested", "found it applied at revision 5 and again at revision 6", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		again := request(put("k0", "d"))
		next, _, _ := s.state.Do(again)
		s.apply(next, s.state.Events(again))
		return s.end()
	}},
	{"a write that nobody asked for", "requested", "found none", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		foreign := request(put("k7", "stranger"))
		next, _, _ := s.state.Do(foreign)
		s.apply(next, s.state.Events(foreign))
		return s.end()
	}},
	{"two writes at one revision", "requested", "found two that were acknowledged", mutated(func(r *history.Record) {
		cloneResponse[*pb.PutResponse](r, 4).Header.Revision = 3
	})},
	{"a lost update", "linearizable", "expected a linearization", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		first := s.do(0, compareAndSwap("k0", 5, "e"))
		s.do(1, compareAndSwap("k0", 5, "f")) // fails, but the response is changed to report success
		last := len(s.Operations) - 1
		s.Operations[last].Response = &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: 7}, Succeeded: true,
			Responses: s.Operations[first].Response.(*pb.TxnResponse).Responses}
		return s.end()
	}},
	{"a refusal without reason", "linearizable", "expected", mutated(func(r *history.Record) {
		r.Operations[3].Response, r.Operations[3].Outcome, r.Operations[3].Error = nil, history.Refused, "etcdserver: mvcc: required revision has been compacted"
	})},
	{"a write that another one took the place of", "durable", "found that revision 5 belongs to operation 1", mutated(func(r *history.Record) {
		cloneResponse[*pb.PutResponse](r, 1).Header.Revision = 5
	})},
	{"an acknowledged write behind the end", "durable", "ends at revision 4", mutated(func(r *history.Record) { r.Ends[1].Revision = 4 })},
}

var watchRules = []rule{
	{"another event at another member", "divergence", "found two at revision 3", mutated(func(r *history.Record) {
		_, response := findResponse(r, 2, 3)
		response.Events[0].Kv.Value = []byte("x")
	})},
	{"events out of order", "watch-order", "expected a revision after 4, found 3", mutated(func(r *history.Record) {
		i, _ := findResponse(r, 1, 3)
		w := &r.Watches[1]
		w.Heard[i].Response, w.Heard[i+1].Response = w.Heard[i+1].Response, w.Heard[i].Response
	})},
	{"an event that comes twice", "watch-order", "expected a revision after 3, found 3", mutated(func(r *history.Record) {
		i, response := findResponse(r, 1, 3)
		insert(r, 1, i+1, response)
	})},
	{"a transaction in two responses", "watch-atomic", "in one response", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		both := []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put("k2", "e")}}, {Request: &pb.RequestOp_RequestPut{RequestPut: put("k3", "f")}}}
		s.do(0, &pb.TxnRequest{Success: both})
		r := s.end()
		i, response := findResponse(r, 0, 6)
		second := proto.CloneOf(response)
		response.Events, second.Events = response.Events[:1], second.Events[1:]
		insert(r, 0, i+1, second)
		return r
	}},
	{"a fragment that was not asked for", "watch-atomic", "fragments, which the watch did not request", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		both := []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put("k2", "e")}}, {Request: &pb.RequestOp_RequestPut{RequestPut: put("k3", "f")}}}
		s.do(0, &pb.TxnRequest{Success: both})
		r := s.end()
		i, response := findResponse(r, 0, 6)
		second := proto.CloneOf(response)
		response.Events, second.Events = response.Events[:1], second.Events[1:]
		response.Fragment = true
		insert(r, 0, i+1, second)
		return r
	}},
	{"an event that is left out", "watch-reliable", "expected revision 3 after 2, found 4", mutated(func(r *history.Record) { dropRevision(r, 1, 3) })},
	{"an event of another key", "watch-reliable", "found put k1=c@4", func(s *recordBuilder) *history.Record {
		w := s.watch("m0", &pb.WatchCreateRequest{Key: []byte("k0"), StartRevision: 1})
		addBasicOps(s)
		r := s.end()
		at, _ := findResponse(r, w, 3)
		_, unrelated := findResponse(r, 0, 4)
		unrelated.Events[0].PrevKv = nil
		insert(r, w, at+1, unrelated)
		return r
	}},
	{"a delete that a filter keeps out", "watch-reliable", "expected nothing at revision 6", func(s *recordBuilder) *history.Record {
		s.watch("m0", &pb.WatchCreateRequest{Key: []byte("k0"), StartRevision: 1, Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE}})
		addBasicOps(s)
		s.do(0, &pb.DeleteRangeRequest{Key: []byte("k0")})
		return s.end()
	}},
	{"the previous value of another revision", "watch-reliable", "expected the previous value", mutated(func(r *history.Record) {
		_, response := findResponse(r, 0, 5)
		response.Events[0].PrevKv = &mvccpb.KeyValue{Key: []byte("k0"), Value: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1}
	})},
	{"no previous value", "watch-reliable", "found none", mutated(func(r *history.Record) {
		_, response := findResponse(r, 0, 5)
		response.Events[0].PrevKv = nil
	})},
	{"a gap after the place where a watch goes on", "watch-resumable", "expected revision 3 as the first one at or after 3, found 4", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		w := s.watch("m1", &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: 3})
		s.Watches[w].Resumes = 1
		for _, revision := range []int64{4, 5} {
			_, response := findResponse(s.Record, 0, revision)
			s.deliver(w, response)
		}
		return s.end()
	}},
	{"an event before the first revision", "watch-resumable", "expected nothing before revision 4", func(s *recordBuilder) *history.Record {
		addBasicOps(s)
		w := s.watch("m1", &pb.WatchCreateRequest{Key: []byte("k0"), StartRevision: 4})
		_, response := findResponse(s.Record, 0, 3)
		s.deliver(w, response)
		return s.end()
	}},
	{"progress that overtakes an event", "watch-progress", "before revision 3 was delivered", mutated(func(r *history.Record) {
		i, _ := findResponse(r, 0, 3)
		insert(r, 0, i, &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 3}})
	})},
	{"an event that progress had passed", "watch-progress", "expected no event up to revision 4", mutated(func(r *history.Record) {
		i, _ := findResponse(r, 0, 3)
		insert(r, 0, i, &pb.WatchResponse{WatchId: -1, Header: &pb.ResponseHeader{Revision: 4}})
	})},
	{"progress below an earlier event", "watch-progress", "expected progress to revision 3 at least", mutated(func(r *history.Record) {
		i, _ := findResponse(r, 0, 3)
		insert(r, 0, i+1, &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 2}})
	})},
	{"an end without reason", "watch-cancel", "expected a reason", mutated(func(r *history.Record) {
		w := &r.Watches[1]
		w.Error = "canceled"
		w.Heard = append(w.Heard, history.Heard{At: w.Closed, Response: &pb.WatchResponse{Canceled: true}})
	})},
	{"an end by a compaction that nobody asked for", "watch-cancel", "expected the revision of a requested compaction", mutated(func(r *history.Record) {
		w := &r.Watches[1]
		w.Error = "compacted"
		w.Heard = append(w.Heard, history.Heard{At: w.Closed, Response: &pb.WatchResponse{Canceled: true, CompactRevision: 100}})
	})},
	{"an end by a compaction that is behind", "watch-cancel", "expected the watch to continue at revision 6", mutated(func(r *history.Record) {
		w := &r.Watches[1]
		w.Error = "compacted"
		w.Heard = append(w.Heard, history.Heard{At: w.Closed, Response: &pb.WatchResponse{Canceled: true, CompactRevision: 5}})
	})},
	{"an event that never arrives", "watch-delivery", "of revision 5", mutated(func(r *history.Record) { dropRevision(r, 1, 5) })},
	{"a silent watch through a proxy", "watch-liveness", "expected revision 5", mutated(func(r *history.Record) {
		r.Proxies, r.Watches[1].Member = []history.Member{{Name: "proxy"}}, "proxy"
		dropRevision(r, 1, 5)
	})},
}

// Each rule is violated once. The responsible check must detect the violation and describe it as expected.
func TestEveryRuleIsGuarded(t *testing.T) {
	all := map[string]bool{}
	for _, rules := range [][]rule{responseRules, watchRules, stateRules} {
		for _, rule := range rules {
			all[rule.check] = true
			t.Run(rule.check+"/"+rule.name, func(t *testing.T) {
				v := runCheck(t, rule.check, rule.mutate(newRecordBuilder(3)), check.Options{Dir: t.TempDir(), AllowedLog: []string{"allowed here"}})
				if len(v.Findings) == 0 {
					t.Fatalf("nothing was found: %+v", v)
				}
				if !strings.Contains(texts(v), rule.want) {
					t.Errorf("%q is not in what was found: %s", rule.want, texts(v))
				}
			})
		}
	}
	for _, c := range check.All() {
		// The checks that are excluded here have their own tests.
		if !all[c.Name] && !slices.Contains(append([]string{"data-directory", "logs", "serving", "overload"}, lossChecks...), c.Name) {
			t.Errorf("no rule is broken that %s guards", c.Name)
		}
	}
}
