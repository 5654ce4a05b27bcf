package check_test

import (
	"strings"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

// steadyRecord returns a one-minute record in which m1 acknowledges writes and all members respond to the lab's probes. silent lists the
// exceptions for each member, as pairs of start and end times.
func steadyRecord(silent map[string][]time.Duration, faults ...history.Fault) *history.Record {
	const long, every = time.Minute, 500 * ms
	r := &history.Record{Loaded: long, Duration: long, Faults: faults}
	for _, name := range []string{"m0", "m1", "m2"} {
		r.Members = append(r.Members, history.Member{Name: name, Program: "quoin"})
		r.Processes = append(r.Processes, history.Process{Member: name, Started: -time.Second, Ended: long + 1, Stopped: true})
	}
	for t := every; t <= long; t += every {
		r.Operations = append(r.Operations, history.Operation{
			Member: "m1", Call: t - ms, Return: t, Outcome: history.OK, Request: put("k", "v"), Response: &pb.PutResponse{Header: &pb.ResponseHeader{Revision: int64(t)}},
		})
		for _, m := range r.Members {
			s := history.State{At: t, Member: m.Name, Alive: true, Answered: true, Role: "follower"}
			for i := 0; i < len(silent[m.Name]); i += 2 {
				s.Answered = s.Answered && (t < silent[m.Name][i] || t > silent[m.Name][i+1])
			}
			r.States = append(r.States, s)
		}
	}
	return r
}

// withStates applies change to a member's state samples in [from, to).
func withStates(r *history.Record, member string, from, to time.Duration, change func(*history.State)) *history.Record {
	for i := range r.States {
		if s := &r.States[i]; s.Member == member && from <= s.At && s.At < to {
			change(s)
		}
	}
	return r
}

func silent(member string, from, to time.Duration) map[string][]time.Duration {
	return map[string][]time.Duration{member: {from, to}}
}

func notReady(s *history.State) { s.Alarms = []string{"the disk does not answer"} }

func TestMembersThatHangAreFound(t *testing.T) {
	const begin, end = 5 * time.Second, 12 * time.Second
	frozen := fault("freeze-disk", begin, end, "m0")
	for name, c := range map[string]struct {
		record *history.Record
		want   string
	}{
		"all is well":                    {steadyRecord(nil), ""},
		"it hangs for a moment":          {steadyRecord(silent("m0", 10*time.Second, 14*time.Second)), ""},
		"it hangs":                       {steadyRecord(silent("m0", 10*time.Second, 17*time.Second)), "expected m0, which had no fault, to respond by 14.500 s"},
		"it hangs to the end":            {steadyRecord(silent("m2", 20*time.Second, time.Hour)), "found no response from 19.500 s to 60.000 s"},
		"another one was killed":         {steadyRecord(silent("m0", 10*time.Second, 17*time.Second), fault("kill", 9*time.Second, 20*time.Second, "m2")), "after kill on m2 began"},
		"there was no majority":          {steadyRecord(silent("m0", 10*time.Second, 17*time.Second), fault("kill", 9*time.Second, 16*time.Second, "m1", "m2")), ""},
		"it was cut off":                 {steadyRecord(silent("m0", begin, end), fault("isolate", begin, end, "m0")), ""},
		"it is slow to come back":        {steadyRecord(silent("m0", begin, 21*time.Second), fault("isolate", begin, end, "m0")), ""},
		"it does not come back":          {steadyRecord(silent("m0", begin, 26*time.Second), fault("isolate", begin, end, "m0")), "expected m0, which had no fault, to respond by 22.000 s"},
		"it answers once and hangs":      {steadyRecord(map[string][]time.Duration{"m0": {begin, 13 * time.Second, 14 * time.Second, 26 * time.Second}}, fault("isolate", begin, end, "m0")), "to respond by 18.500 s"},
		"links of others were bad":       {steadyRecord(silent("m0", begin, end), fault("bridge", begin, end, "m2")), ""},
		"others defragmented":            {steadyRecord(silent("m0", begin, end), fault("defragment", begin, end, "m0", "m1", "m2")), "to respond by 9.500 s"},
		"a disk that hung is well":       {withStates(steadyRecord(silent("m0", begin, end), frozen), "m0", 6*time.Second, 13*time.Second, notReady), ""},
		"a disk that hung keeps it":      {withStates(steadyRecord(silent("m0", begin, time.Hour), frozen), "m0", 6*time.Second, 13*time.Second, notReady), "to respond by 22.000 s"},
		"its disk hangs, and it leads":   {withStates(steadyRecord(silent("m0", begin, end), frozen), "m0", 6*time.Second, end, func(s *history.State) { notReady(s); s.Role = "leader" }), "expected m0 to give up leadership within 4s of freeze-disk, found that it was still the leader at 9.000 s"},
		"its disk hangs, and it is mum":  {steadyRecord(silent("m0", begin, end), frozen), "expected m0 to report that it is not ready within 4s of freeze-disk"},
		"it does not even say how it is": {withStates(steadyRecord(silent("m0", begin, end), frozen), "m0", begin, end, func(s *history.State) { s.Role = "" }), ""},
	} {
		v := runCheck(t, "serving", c.record, check.Options{})
		if got := texts(v); c.want == "" && got != "" || !strings.Contains(got, c.want) || len(v.Findings) > 1 || c.want == "" && v.Judged == "" {
			t.Errorf("%s: found %q, judged %q", name, got, v.Judged)
		}
	}
}

// A restarted process has longer to respond than a running one, but still has a limit.
func TestMembersThatDoNotStartAreFound(t *testing.T) {
	for delay, found := range map[time.Duration]int{25 * time.Second: 0, 50 * time.Second: 1} {
		r := steadyRecord(silent("m0", 5*time.Second, 8*time.Second+delay), fault("kill", 5*time.Second, 8*time.Second, "m0"))
		r.Processes[0].Ended, r.Processes[0].Killed = 5*time.Second, true
		r.Processes = append(r.Processes, history.Process{Member: "m0", Started: 8 * time.Second, Ended: r.Duration, Stopped: true})
		if v := runCheck(t, "serving", r, check.Options{}); len(v.Findings) != found || found > 0 && !strings.Contains(texts(v), "to respond by 38.000 s") {
			t.Errorf("%v: found %q", delay, texts(v))
		}
	}
}

// An outage of the whole cluster is left to the available check.
func TestASilentMemberOfASilentClusterIsNotBlamed(t *testing.T) {
	r := steadyRecord(silent("m0", 10*time.Second, 17*time.Second))
	var kept []history.Operation
	for _, op := range r.Operations {
		if op.Return < 10*time.Second || op.Return > 16*time.Second {
			kept = append(kept, op)
		}
	}
	r.Operations = kept
	if v := runCheck(t, "serving", r, check.Options{}); len(v.Findings) > 0 {
		t.Errorf("found %q", texts(v))
	}
}

// Responses to clients count like responses to the lab's probes, unless they need no quorum.
func TestAnswersToClientsCount(t *testing.T) {
	for name, c := range map[string]struct {
		serializable bool
		found        int
	}{"linearizable": {false, 0}, "serializable": {true, 1}} {
		r := steadyRecord(silent("m0", 10*time.Second, 17*time.Second))
		r.Operations = append(r.Operations, history.Operation{
			Member: "m0", Call: 13 * time.Second, Return: 13*time.Second + ms, Outcome: history.OK,
			Request: &pb.RangeRequest{Key: []byte("k"), Serializable: c.serializable}, Response: &pb.RangeResponse{},
		})
		if v := runCheck(t, "serving", r, check.Options{}); len(v.Findings) != c.found {
			t.Errorf("%s: found %q", name, texts(v))
		}
	}
}

// A scenario that gives the cluster more time gives each member as much.
func TestAScenarioCanGiveMembersMoreTime(t *testing.T) {
	r := steadyRecord(silent("m0", 10*time.Second, 17*time.Second), fault("compact", time.Second, 2*time.Second, "m0"))
	if v := runCheck(t, "serving", r, check.Options{Bounds: map[string]check.Bound{"compact": {Within: 10 * time.Second}}}); len(v.Findings) > 0 {
		t.Errorf("found %q", texts(v))
	}
}

func TestIsolatedMemberNeedNotNoticeThatItsDiskHangs(t *testing.T) {
	frozen := fault("freeze-disk", 2*time.Second, 12*time.Second, "m1")
	if v := runCheck(t, "serving", steadyRecord(nil, frozen), check.Options{}); v.Passed() {
		t.Error("a member that gets writes must notice")
	}
	if v := runCheck(t, "serving", steadyRecord(nil, frozen, fault("isolate", time.Second, 12*time.Second, "m1")), check.Options{}); !v.Passed() {
		t.Error(texts(v))
	}
}
