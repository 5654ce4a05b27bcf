package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// facts are those of a cluster in which each word is a member: l leads, f follows, down does not answer, lost has no leader,
// new has not started, ? before it is a learner. Further words after a comma change what one answers.
func facts(text string) (f diagnosis.Facts) {
	for i, word := range strings.Fields(text) {
		parts := strings.Split(word, ",")
		what, learner := strings.CutPrefix(parts[0], "?")
		m := diagnosis.Member{Listed: &pb.Member{ID: uint64(i + 1), Name: fmt.Sprint("m", i+1), IsLearner: learner}, Endpoint: fmt.Sprintf("m%d:2379", i+1)}
		s := &pb.StatusResponse{Header: &pb.ResponseHeader{MemberId: m.Listed.ID, Revision: 42}, RaftTerm: 5, Leader: 1, RaftAppliedIndex: 100_000,
			DbSize: 10 << 20, DbSizeInUse: 9 << 20, DbSizeQuota: 100 << 20}
		switch what {
		case "down":
			s, m.Trouble = nil, "connection refused"
		case "new":
			s, m.Listed.Name = nil, ""
		case "lost":
			s.Leader, s.Errors = 0, []string{"etcdserver: no leader"}
		case "old":
			s.Leader, s.RaftTerm = 3, 4
		}
		for _, change := range parts[1:] {
			switch change {
			case "full":
				s.DbSize, s.DbSizeInUse = 90<<20, 85<<20
			case "hollow":
				s.DbSize, s.DbSizeInUse = 90<<20, 5<<20
			case "behind":
				s.RaftAppliedIndex = 10
			case "late":
				s.RaftAppliedIndex -= 100
			case "waiting":
				s.Errors = append(s.Errors, "etcdserver: this member has no leader, and waits for members that run as another cluster: 2")
			case "sick":
				s.Errors = []string{"the disk does not answer"}
			case "slow":
				m.Disk = &diagnosis.SlowDisk{Entries: 12, Milliseconds: 204, Bytes: 2000, LimitBytes: 100e6}
			case "absorbing":
				m.Disk = &diagnosis.SlowDisk{Stalled: true, Entries: 12, Milliseconds: 2040, Bytes: 2000, LimitBytes: 100e6}
			case "tardy":
				m.ShouldNotLead = diagnosis.Late
			case "cut":
				m.ShouldNotLead = diagnosis.BrokenLink
			case "timedout":
				m.WriteTimedOut = true
			case "nocommits":
				f.NoCommits = true
			case "stalled":
				s.Errors = []string{"etcdserver: this member's disk is stalled: a write took longer than the election timeout"}
				m.Disk = &diagnosis.SlowDisk{Stalled: true, Entries: 90_000, Milliseconds: 301_200, Waits: true, Bytes: 2000, LimitBytes: 100e6}
			case "rejoining":
				s.Errors = append(s.Errors, "etcdserver: this member lost its data and does not vote until it has caught up: wait")
			case "diverged":
				s.Errors = append(s.Errors, "etcdserver: this member's history differs from its peers': keep it")
			case "peerdiffers":
				s.Errors = append(s.Errors, fmt.Sprint("etcdserver: a peer has a different history: seen by ", i))
			case "differs":
				s.Errors = append(s.Errors, "etcdserver: this member's data is inconsistent with its peers; use another endpoint")
			case "unconfirmed":
				s.Errors = append(s.Errors, "etcdserver: this member's data is not confirmed by a majority: wait")
			case "peerlost":
				s.Errors = append(s.Errors, fmt.Sprint("etcdserver: a peer lost its data and does not vote: seen by ", i))
			case "longer":
				s.RaftIndex++
			case "later":
				s.RaftTerm++
			case "unlisted":
				m.Endpoint = ""
			case "noquota":
				s.DbSizeQuota = 0
			}
		}
		m.Status = s
		f.Members = append(f.Members, m)
	}
	return f
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		members, read string
		alarm         pb.AlarmType
		summary       string
		reasons       []string // what each holds
	}{
		{members: "l f f", summary: "healthy: 3 of 3 voting members are up; the cluster tolerates 1 failure"},
		{members: "l", summary: "healthy: 1 of 1 voting member is up; the cluster tolerates no failures"},
		{members: "l,noquota f,late f f f ?f", summary: "healthy: 5 of 5 voting members are up; the cluster tolerates 2 failures",
			reasons: []string{"`quoinctl member promote m6`"}},
		{members: "l f ?f", summary: "degraded: 2 of 2 voting members are up", reasons: []string{"`quoinctl member promote m3`"}},
		{members: "l f down", summary: "at risk: 2 of 3 voting members are up; the cluster tolerates no failures", reasons: []string{"m3 is unreachable: connection refused"}},
		{members: "l f f down f", summary: "degraded: 4 of 5 voting members are up; the cluster tolerates 1 failure", reasons: []string{"m4 is unreachable"}},
		{members: "l f f ?down", summary: "degraded: 3 of 3 voting members are up; the cluster tolerates 1 failure", reasons: []string{"m4 is unreachable"}},
		{members: "l f f new", summary: "at risk: 3 of 4 voting members are up; the cluster tolerates no failures", reasons: []string{"4 was added but has not started"}},
		{members: "l f lost", summary: "at risk: 2 of 3 voting members", reasons: []string{"m3 is reachable but does not follow"}},
		{members: "l f old", summary: "at risk: 2 of 3 voting members", reasons: []string{"m3 is reachable but does not follow"}},
		{members: "l f,behind f", summary: "degraded: 3 of 3", reasons: []string{"m2 is 99990 raft log entries behind"}},
		{members: "l,full f f,hollow", summary: "degraded: 3 of 3", reasons: []string{
			"The database on m1 uses 94 MB of its 105 MB quota. Run `quoinctl reclaim`",
			"The database on m3 uses 94 MB of its 105 MB quota. Reclaim the unused space with `quoinctl --endpoints=m3:2379 defrag --command-timeout=10m`.",
		}},
		{members: "l f,sick f", summary: "degraded: 3 of 3", reasons: []string{"m2 reports: the disk does not answer"}},
		{members: "l f,slow f", summary: "degraded: 3 of 3 voting members are up; the cluster tolerates 1 failure", reasons: []string{
			"m2's disk is slow: it is 204ms and 12 raft log entries behind. Heavy writes through m2 slow down to its pace",
		}},
		{members: "l f,absorbing f", summary: "at risk: 3 of 3", reasons: []string{"It holds 2.0 kB in memory; beyond 100 MB, its clients will wait."}},
		{members: "l f,timedout f", summary: "at risk: 3 of 3", reasons: []string{"m2 did not store a test write in time"}},
		{members: "l,nocommits f,absorbing down", summary: "unavailable: nothing can be committed; 2 of 3 voting members are up", reasons: []string{
			"Reads succeed, but a test write timed out. Start the members that are down", "entries behind. All writes wait.", "m3 is unreachable",
		}},
		{members: "l f ?f,stalled", summary: "at risk: 2 of 2", reasons: []string{"m3's disk is stalled"}},
		{members: "l f,stalled f", summary: "at risk: 3 of 3 voting members are up; the cluster tolerates no failures", reasons: []string{
			"m2's disk is stalled: it is 5m1s and 90000 raft log entries behind. Its clients wait for it.",
		}},
		{members: "l f,stalled f f f", summary: "degraded: 5 of 5 voting members are up; the cluster tolerates 1 failure", reasons: []string{"m2's disk"}},
		{members: "l,full", summary: "degraded: 1 of 1 voting member is up; the cluster tolerates no failures", reasons: []string{"The database on m1"}},
		{members: "lost lost down", read: "deadline", summary: "unavailable: no leader; 2 of 3 voting members are reachable, 2 are needed", reasons: []string{
			"A linearizable read failed: deadline. Start the members that are down, and check the network between the members.",
			"m1 is reachable but has no leader", "m2 is reachable but has no leader", "m3 is unreachable: connection refused",
		}},
		{members: "l f f", read: "deadline", summary: "unavailable: linearizable reads fail; 3 of 3", reasons: []string{"read failed: deadline"}},
		{
			members: "lost down down", read: "deadline", summary: "unavailable: no quorum; 1 of 3 voting members is reachable, 2 are needed",
			reasons: []string{"--force-new-cluster", "m1", "m2", "m3"},
		},
		{members: "l f f", alarm: pb.AlarmType_NOSPACE, summary: "unavailable: an alarm blocks writes; 3 of 3", reasons: []string{"NOSPACE"}},
		{members: "l down down", summary: "at risk: 1 of 3 voting members is up; the cluster tolerates no failures", reasons: []string{"m2", "m3"}}, // seen from afar
		{members: "l f f", alarm: 9, summary: "degraded: 3 of 3", reasons: []string{"m2 has raised an unknown alarm (9)"}},
		{members: "", read: "no member answers", summary: "unavailable: no endpoint returned a member list", reasons: []string{"no member answers"}},
	} {
		f := facts(c.members)
		f.Read = c.read
		if c.alarm != 0 {
			f.Alarms = []*pb.AlarmMember{{MemberID: 2, Alarm: c.alarm}}
		}
		r := diagnosis.Judge(f)
		if !strings.HasPrefix(r.Summary(), c.summary) || len(r.Reasons) != len(c.reasons) || len(r.Members) != len(f.Members) {
			t.Errorf("%s: %s, reasons %q", c.members, r.Summary(), r.Reasons)
			continue
		}
		for i, reason := range c.reasons {
			if !strings.Contains(r.Reasons[i], reason) {
				t.Errorf("%s: reason %q, want %q", c.members, r.Reasons[i], reason)
			}
		}
	}
}

func TestLines(t *testing.T) {
	f := facts("l f,late ?f down new lost")
	f.Alarms = []*pb.AlarmMember{{MemberID: 2, Alarm: pb.AlarmType_NOSPACE}}
	r := diagnosis.Judge(f)
	var got []string
	for _, l := range r.Members {
		got = append(got, fmt.Sprintf("%s %d%v", l.Role, l.Lag, l.Alarms))
	}
	want := "leader 0[] follower 100[NOSPACE] learner 0[] down 0[] unstarted 0[] without leader 0[]"
	if text := strings.Join(got, " "); text != want || r.Leader != 1 || r.Quorum != 3 {
		t.Errorf("leader %d, quorum %d, lines\n%s\nwant\n%s", r.Leader, r.Quorum, text, want)
	}
}
