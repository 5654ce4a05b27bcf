package check_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

// A watch receives a previous value although the key is new.
func TestPreviousValueOfANewKeyIsFound(t *testing.T) {
	r := mixed(4, 100).end()
	e := created(r)
	if e == nil {
		t.Fatal("no watch has heard of a new key")
	}
	e.PrevKv = &mvccpb.KeyValue{Key: e.Kv.Key, Value: []byte("never there"), ModRevision: 1}
	if v := runCheck(t, "watch-reliable", r, check.Options{}); len(v.Findings) == 0 {
		t.Error("it was not found")
	}
}

// Scenario mixed-versions, seed 841854.
func TestPreviousValueMissingBeforeACancel(t *testing.T) {
	canceled := &pb.WatchResponse{Canceled: true}
	for name, c := range map[string]struct {
		program string
		missing int // which of two overwrites
		last    *pb.WatchResponse
		excused bool
	}{
		"etcd":                  {"etcd 3.7.4", 2, canceled, true},
		"quoin":                 {"quoin", 2, canceled, false},
		"a later event has one": {"etcd 3.7.4", 1, canceled, false},
		"no cancel":             {"etcd 3.7.4", 2, &pb.WatchResponse{}, false},
		"the member cancels":    {"etcd 3.7.4", 2, &pb.WatchResponse{Canceled: true, CancelReason: "no leader"}, false},
	} {
		s := newRecordBuilder(1)
		s.Members[1].Program = c.program
		w := s.watch("m1", &pb.WatchCreateRequest{Key: []byte("k"), PrevKv: true})
		for _, value := range []string{"a", "b", "c"} {
			s.do(0, put("k", value))
		}
		s.deliver(w, c.last)
		s.Watches[w].Heard[1+c.missing].Response.Events[0].PrevKv = nil
		if v := runCheck(t, "watch-reliable", s.end(), check.Options{}); c.excused != (len(v.Findings) == 0) {
			t.Errorf("%s: found %q", name, texts(v))
		}
	}
}

// Scenario one-way, seed 1, with etcd 3.5.37.
func TestPreviousValueMissingAtTheStart(t *testing.T) {
	for name, c := range map[string]struct {
		program   string
		createdAt int64 // the overwrites have revisions 3 and 4
		missing   []int
		excused   bool
	}{
		"etcd":                     {"etcd 3.5.37", 4, []int{1, 2}, true},
		"during the change":        {"etcd 3.5.37", 2, []int{1}, true},
		"quoin":                    {"quoin", 4, []int{1}, false},
		"an earlier event has one": {"etcd 3.5.37", 4, []int{2}, false},
		"a later change":           {"etcd 3.5.37", 2, []int{1, 2}, false},
	} {
		s := newRecordBuilder(1)
		s.Members[1].Program = c.program
		w := s.watch("m1", &pb.WatchCreateRequest{Key: []byte("k"), PrevKv: true, StartRevision: 2})
		for _, value := range []string{"a", "b", "c"} {
			s.do(0, put("k", value))
		}
		heard := s.Watches[w].Heard
		heard[0].Response.Header.Revision = c.createdAt
		for _, overwrite := range c.missing {
			heard[1+overwrite].Response.Events[0].PrevKv = nil
		}
		if v := runCheck(t, "watch-reliable", s.end(), check.Options{}); c.excused != (len(v.Findings) == 0) {
			t.Errorf("%s: found %q", name, texts(v))
		}
	}
}

func TestPreviousValueMissingAfterAnUpgrade(t *testing.T) {
	for upgraded, excused := range map[string]bool{"m0": true, "m1": false} {
		s := newRecordBuilder(1)
		s.Members[1].Program = "etcd 3.7.5"
		s.do(0, put("k", "a"))
		s.Faults = append(s.Faults, history.Fault{Kind: "upgrade", Members: []string{upgraded}, Injected: s.now - 1})
		w := s.watch("m1", &pb.WatchCreateRequest{Key: []byte("k"), PrevKv: true})
		s.do(0, put("k", "b"))
		s.Watches[w].Heard[1].Response.Events[0].PrevKv = nil
		if v := runCheck(t, "watch-reliable", s.end(), check.Options{}); excused != (len(v.Findings) == 0) {
			t.Errorf("%s was upgraded: found %q", upgraded, texts(v))
		}
	}
}

// created returns the first event that created a key in a watch with previous values. It clones the response, so the caller may modify the
// event.
func created(r *history.Record) *mvccpb.Event {
	for i := range r.Watches {
		for j, h := range r.Watches[i].Heard {
			for k, e := range h.Response.Events {
				if e.Type == mvccpb.Event_PUT && e.Kv.Version == 1 && r.Watches[i].Request.PrevKv {
					response := proto.CloneOf(h.Response)
					r.Watches[i].Heard[j].Response = response
					return response.Events[k]
				}
			}
		}
	}
	return nil
}
