package check_test

import (
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

func TestWatchLiveness(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*history.Watch)
		findings int
	}{
		"in time":            {func(w *history.Watch) { w.Heard[1].At += 5 * time.Second }, 0},
		"late":               {func(w *history.Watch) { w.Heard[1].At += 18 * time.Second }, 1},
		"silent":             {func(w *history.Watch) { w.Heard = w.Heard[:1] }, 1},
		"closed early":       {func(w *history.Watch) { w.Heard, w.Closed = w.Heard[:1], time.Second }, 0},
		"silent at a member": {func(w *history.Watch) { w.Heard, w.Member = w.Heard[:1], "m0" }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newRecordBuilder(1)
			s.Proxies = []history.Member{{Name: "proxy"}}
			i := s.watch("proxy", &pb.WatchCreateRequest{Key: []byte("a")})
			s.do(0, put("a", "1"))
			s.do(0, put("unwatched", "2"))
			r := s.end()
			c.change(&r.Watches[i])
			if v := runCheck(t, "watch-liveness", r, check.Options{}); len(v.Findings) != c.findings {
				t.Errorf("got %d findings, want %d: %s", len(v.Findings), c.findings, texts(v))
			}
		})
	}
}
