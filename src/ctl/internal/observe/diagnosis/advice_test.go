package diagnosis_test

import (
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// What is advised has to work in the state that it is about: without a quorum, no member can be removed and nothing be compacted.
func TestAdvice(t *testing.T) {
	const (
		noSpace, corrupt = pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT
		reclaim          = "`quoinctl reclaim`"
		defrag           = "`quoinctl defrag --cluster --command-timeout=10m`"
	)
	for _, c := range []struct {
		name, members, read string
		compacted           bool
		alarm               pb.AlarmType
		of                  uint64 // the member with the alarm
		advice, not         []string
	}{
		{name: "a new member is missing", members: "l f f new", advice: []string{"4 was added but has not started. Start it, or remove it with `quoinctl member remove 4`"}},
		{
			name: "without it there is no quorum", members: "lost new", read: "deadline",
			advice: []string{"2 was added but has not started. Start it", "--force-new-cluster"}, not: []string{"member remove"},
		},
		{name: "no quorum, and all answer", members: "lost lost lost", read: "deadline", advice: []string{"network"}, not: []string{"--force-new-cluster"}},
		{
			name: "others are another cluster", members: "lost,waiting down down", read: "deadline",
			advice: []string{"1 reports: etcdserver: this member has no leader, and waits"}, not: []string{"--force-new-cluster"},
		},
		{name: "full without a quorum", members: "lost,full down", read: "deadline", advice: []string{"Raise --quota-backend-bytes"}, not: []string{reclaim}},
		{name: "full of what is needed", members: "l,full", compacted: true, advice: []string{"raise --quota-backend-bytes, or delete keys"}, not: []string{"discards"}},

		{name: "dead member", members: "l f down", advice: []string{"`systemctl status quoin`", "`quoinctl member replace m3`"}},
		{name: "two dead members", members: "l f f down down", advice: []string{"`quoinctl member remove m4`"}, not: []string{"replace"}},
		{name: "dead learner", members: "l f f ?down", advice: []string{"`quoinctl member remove m4`"}, not: []string{"replace"}},
		{
			name: "dead member and a learner", members: "l f down ?f",
			advice: []string{"`quoinctl member remove m3`, then `quoinctl member promote m4`"}, not: []string{"replace"},
		},
		{name: "the survivor with the most data", members: "lost lost,longer down down down", read: "deadline", advice: []string{"`quoinutl recover --data-dir DATA_DIR` on m2"}},
		{name: "learner while the leader is out of reach", members: "down f f ?f", advice: []string{"`quoinctl member promote m4`"}},
		{name: "no space without a quorum", members: "lost,full down down", read: "deadline", alarm: noSpace, of: 1, advice: []string{"NOSPACE"}, not: []string{reclaim, "disarm"}},
		{name: "free pages, and a member is down", members: "l f,hollow down", alarm: noSpace, of: 2, advice: []string{"--endpoints=m1:2379,m2:2379 defrag"}},
		{name: "dead majority", members: "lost down down", read: "deadline", advice: []string{"`systemctl status quoin`"}, not: []string{"remove"}},
		{name: "quorum behind a firewall", members: "l down down", not: []string{"remove"}},
		{name: "learner has caught up", members: "l f ?f,late", advice: []string{"`quoinctl member promote m3`"}},
		{name: "learner is behind", members: "l f ?f,behind", not: []string{"promote"}},
		{name: "learner without a quorum", members: "l down ?f", read: "deadline", not: []string{"promote"}},

		{name: "no space", members: "l f,full f", alarm: noSpace, of: 2, advice: []string{reclaim, "discards the history"}},
		{name: "no space, compacted", members: "l f,hollow f", alarm: noSpace, of: 2, advice: []string{defrag, "`quoinctl alarm disarm`"}, not: []string{reclaim}},
		{name: "space again", members: "l f f", alarm: noSpace, of: 2, advice: []string{"m2 has free space again. Run `quoinctl alarm disarm`"}, not: []string{reclaim, defrag}},
		{name: "no space, and down", members: "l down f", alarm: noSpace, of: 2, advice: []string{reclaim}},

		{name: "corrupt", members: "l f f", alarm: corrupt, of: 2, advice: []string{"`quoinctl member remove m2`", "add it again", "`quoinctl alarm disarm`"}},
		{name: "corrupt learner", members: "l ?f", alarm: corrupt, of: 2, advice: []string{"`quoinctl member remove m2`"}, not: []string{"promote"}},
		{name: "corrupt, and another one is down", members: "l f down", alarm: corrupt, of: 2, advice: []string{"Start the members that are down"}, not: []string{"remove"}},
		{name: "corrupt and alone", members: "l", alarm: corrupt, of: 1, advice: []string{"snapshot"}, not: []string{"remove"}},
		{name: "corrupt, nobody knows who", members: "l f f", alarm: corrupt, of: 0, advice: []string{"`quoinctl endpoint hashkv --cluster "}, not: []string{"remove"}},
		{name: "corrupt and gone", members: "l f f", alarm: corrupt, of: 9, advice: []string{"`quoinctl alarm disarm`"}, not: []string{"remove"}},
	} {
		f := facts(c.members)
		f.Read, f.Compacted = c.read, c.compacted
		if c.alarm != 0 {
			f.Alarms = []*pb.AlarmMember{{MemberID: c.of, Alarm: c.alarm}}
		}
		text := strings.Join(diagnosis.Judge(f).Reasons, "\n")
		for _, advice := range c.advice {
			if !strings.Contains(text, advice) {
				t.Errorf("%s: no %q in\n%s", c.name, advice, text)
			}
		}
		for _, advice := range c.not {
			if strings.Contains(text, advice) {
				t.Errorf("%s: %q can not work; advised is\n%s", c.name, advice, text)
			}
		}
	}
}

// Disarming clears all alarms, so it must not be suggested for one member while another is still full.
func TestNoSpaceOnSeveralMembers(t *testing.T) {
	f := facts("l f,hollow f,full")
	for id := range uint64(3) {
		f.Alarms = append(f.Alarms, &pb.AlarmMember{MemberID: id + 1, Alarm: pb.AlarmType_NOSPACE})
	}
	if r := diagnosis.Judge(f).Reasons; len(r) != 1 || !strings.Contains(r[0], ": m2, m3 reached") || !strings.Contains(r[0], "reclaim`") {
		t.Errorf("%q", r)
	}
}

// Disarming would clear the CORRUPT alarm too.
func TestNoSpaceWaitsForCorruption(t *testing.T) {
	f := facts("l,full f f")
	f.Alarms = []*pb.AlarmMember{{MemberID: 1, Alarm: pb.AlarmType_NOSPACE}, {MemberID: 1, Alarm: pb.AlarmType_CORRUPT}}
	f.Command = func(endpoint string, _ bool, args ...string) string { return endpoint + " " + strings.Join(args, " ") }
	wantReasons(t, f, []string{"Resolve the CORRUPT alarm first", "`m2:2379 member remove m1`"}, []string{"reclaim"})
}

func TestCommandsNameTheRightMemberAndUser(t *testing.T) {
	for name, want := range map[string]string{"db1": "3", "m1": "3", "a b": "3", "-x": "3", "db-1": "db-1"} {
		f := facts("l f down")
		f.Members[2].Listed.Name, f.Unprivileged = name, true
		wantReasons(t, f, []string{"member replace " + want + " --user=root`"}, nil)
	}
}

func TestMembersThatReclaimSpaceAreNotFull(t *testing.T) {
	for _, c := range []struct {
		member string
		policy diagnosis.SpacePolicy
		full   bool
	}{
		{"l,hollow", diagnosis.SpacePolicy{}, true},
		{"l,hollow", diagnosis.SpacePolicy{AutoDefrag: true}, false},
		{"l,full", diagnosis.SpacePolicy{AutoDefrag: true}, true},
		{"l,full", diagnosis.SpacePolicy{AutoDefrag: true, QuotaCompaction: true}, false},
	} {
		f := facts(c.member)
		f.Members[0].Policy = &c.policy
		if r := diagnosis.Judge(f); (r.Verdict == diagnosis.Degraded) != c.full {
			t.Errorf("%+v: %q", c, r.Reasons)
		}
	}
}

// wantReasons checks that the findings have each of some texts once, and none of others.
func wantReasons(t *testing.T, f diagnosis.Facts, once, never []string) diagnosis.Report {
	t.Helper()
	r := diagnosis.Judge(f)
	text := strings.Join(r.Reasons, "\n")
	for _, want := range once {
		if strings.Count(text, want) != 1 {
			t.Errorf("want %q once in\n%s", want, text)
		}
	}
	for _, wrong := range never {
		if strings.Contains(text, wrong) {
			t.Errorf("want no %q in\n%s", wrong, text)
		}
	}
	return r
}
