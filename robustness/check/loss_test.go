package check_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

var lossChecks = []string{"forgetful-vote", "one-history", "only-copy"}

// survivedLoss returns the record of addBasicOps, in which m1 is wiped at revision 4, between operations 2 and 3. m0 has the only copy.
func survivedLoss() (*history.Record, *history.Loss) {
	s := newRecordBuilder(3)
	addBasicOps(s)
	r := s.end()
	at := r.Operations[2].Return + 100*ms
	reading := func(member string, call time.Duration) history.Reading {
		return history.Reading{Member: member, Call: at + call, Return: at + call + ms, Revision: 4, Digest: 44}
	}
	loss := &history.Loss{
		At:      at,
		Surveys: [][]history.Reading{{reading("m0", 10*ms), {Member: "m1", Error: "unavailable"}, reading("m2", 20*ms)}},
		Copies:  []history.Copy{{Before: reading("m0", -10*ms), After: reading("m0", 30*ms)}},
		Advice:  map[string][]string{"m0": {"restart this member with --force-new-cluster, or move /data aside"}},
	}
	r.Faults = []history.Fault{{Kind: "wipe", Members: []string{"m1"}, Injected: at, Healed: at + 50*ms, Loss: loss}}
	r.Members[0].LogFile = "m0.log"
	return r, loss
}

func withLog(t *testing.T, lines string) check.Options {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "m0.log"), []byte(lines+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return check.Options{Dir: dir}
}

func TestLossChecksAreSkippedWithoutObservations(t *testing.T) {
	r, _ := survivedLoss()
	for _, faults := range [][]history.Fault{nil, {fault("wipe", time.Second, 2*time.Second, "m1"), fault("restore", 3*time.Second, 4*time.Second, "m2")}} {
		r.Faults = faults
		for _, name := range lossChecks {
			if v := runCheck(t, name, r, check.Options{}); v.Skipped == "" || len(v.Findings) > 0 {
				t.Errorf("%s with %d faults: %+v", name, len(faults), v)
			}
		}
	}
}

func TestLossChecks(t *testing.T) {
	type record = *history.Record
	type loss = *history.Loss
	for _, c := range []struct {
		name, check, want string // want is empty if the check must pass
		change            func(record, loss)
	}{
		{"all is kept", "forgetful-vote", "", func(record, loss) {}},
		{"a client reads from before the write", "forgetful-vote", "found revision 3 in the response to operation 3", func(r record, _ loss) {
			cloneResponse[*pb.RangeResponse](r, 3).Header.Revision = 3
		}},
		{"a revision is used again", "forgetful-vote", "found revision 4 in the response to operation 4", func(r record, _ loss) {
			cloneResponse[*pb.PutResponse](r, 4).Header.Revision = 4
		}},
		{"a member serves without the write", "forgetful-vote", "m2 served revision 3", func(_ record, l loss) { l.Surveys[0][2].Revision = 3 }},
		{"no peer could know", "forgetful-vote", "", func(_ record, l loss) { l.Surveys[0][2].Revision, l.Undetectable = 3, true }},
		{"the operator's repair loses the write", "forgetful-vote", "found revision 3", func(r record, l loss) {
			cloneResponse[*pb.RangeResponse](r, 3).Header.Revision, l.Undetectable = 3, true
		}},

		{"all agree", "one-history", "", func(record, loss) {}},
		{"other data at one revision", "one-history", "digest 0000002d", func(_ record, l loss) { l.Surveys[0][2].Digest++ }},
		{"a bumped revision", "one-history", "m0 served revision 1000004", func(_ record, l loss) { l.Surveys[0][0].Revision += 1_000_000 }},
		{"a write between two reads", "one-history", "", func(_ record, l loss) { l.Surveys[0][2].Revision, l.Surveys[0][2].Digest = 5, 55 }},
		{"another history after the repair", "one-history", "", func(_ record, l loss) {
			l.Surveys = append(l.Surveys, []history.Reading{{Member: "m0", Revision: 4, Digest: 45}})
		}},

		{"the copy is kept", "only-copy", "", func(record, loss) {}},
		{"the copy is overwritten", "only-copy", "m0 served revision 4 with digest 0000002d", func(_ record, l loss) { l.Copies[0].After.Digest++ }},
		{"the copy is cut short", "only-copy", "future revision", func(_ record, l loss) {
			l.Copies[0].After.Error, l.Advice = rpctypes.ErrFutureRev.Error(), nil
		}},
		{"the load has compacted", "only-copy", "", func(_ record, l loss) { l.Copies[0].After.Error, l.Advice = rpctypes.ErrCompacted.Error(), nil }},
		{"the rescue fails", "only-copy", "connection refused", func(_ record, l loss) { l.Copies[0].After.Error = "connection refused" }},
		{"no way out", "only-copy", "to name --force-new-cluster", func(_ record, l loss) { l.Advice["m0"] = nil }},
		{"the status advises deleting", "only-copy", "in the status of m1", func(r record, _ loss) {
			r.States[1].Alarms = []string{"stop m0 and delete its data directory"}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, l := survivedLoss()
			c.change(r, l)
			if v := runCheck(t, c.check, r, check.Options{}); v.Passed() != (c.want == "") || !strings.Contains(texts(v), c.want) {
				t.Errorf("%s: found %q, skipped %q; want %q", c.check, texts(v), v.Skipped, c.want)
			}
		})
	}
}

func TestAdviceToDeleteIsFoundInLogs(t *testing.T) {
	for line, destructive := range map[string]bool{
		"remove this member from the cluster and add it again with an empty data directory": true,
		"stop this member and remove its data directory":                                    true,
		"delete /var/lib/quoin and start again":                                             true,
		"move its data directory aside and start it again":                                  false,
		"its data directory is empty, but it has been a member before":                      false,
	} {
		r, _ := survivedLoss()
		if v := runCheck(t, "only-copy", r, withLog(t, line)); v.Passed() == destructive {
			t.Errorf("%s: found %q", line, texts(v))
		}
	}
}

func TestLostDataNeedsAFaultThatExplainsIt(t *testing.T) {
	const (
		own  = "etcdserver: this member lost its data and does not vote until it has caught up"
		peer = "etcdserver: a peer has a different history"
		// A member that asks a rejoining peer for a database logs the peer's refusal.
		quoted = "http://127.0.1.2:2380: " + own
	)
	for _, c := range []struct {
		text     string
		fault    history.Fault
		findings int
	}{
		{own, fault("power-cut", time.Second, 2*time.Second, "m0"), 1},
		{peer, fault("power-cut", time.Second, 2*time.Second, "m0"), 1},
		{"etcdserver: this member's history differs from its peers'", fault("kill", time.Second, 2*time.Second, "m0"), 1},
		{own, fault("wipe", time.Second, 2*time.Second, "m1"), 1},
		{own, fault("wipe", 4*time.Second, 5*time.Second, "m0"), 1},
		{own, fault("rollback-outage", time.Second, 2*time.Second, "m0"), 0},
		{peer, fault("restore", time.Second, 2*time.Second, "m1"), 0},
		{quoted, fault("restore", time.Second, 2*time.Second, "m1"), 0},
		{quoted, fault("power-cut", time.Second, 2*time.Second, "m1"), 1},
	} {
		r := &history.Record{
			Started: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Members: []history.Member{{Name: "m0", LogFile: "m0.log"}}, Faults: []history.Fault{c.fault},
		}
		line := `{"level":"warn","ts":"2026-01-01T00:00:03.000000Z","error":"` + c.text + `"}`
		if v := runCheck(t, "logs", r, withLog(t, line+"\n"+line)); len(v.Findings) != c.findings {
			t.Errorf("%q after %s of %s at %s: found %q", c.text, c.fault.Kind, c.fault.Members, c.fault.Injected, texts(v))
		}
	}
}
