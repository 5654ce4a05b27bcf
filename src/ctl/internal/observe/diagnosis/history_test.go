package diagnosis_test

import (
	"slices"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestLostDataAndDifferentHistories(t *testing.T) {
	const force = "--force-new-cluster"
	for _, c := range []struct {
		members, read string
		corrupt       uint64 // the member with that alarm
		summary, role string // of the last member
		once, never   []string
	}{
		{members: "l f f,rejoining,behind", summary: "at risk: 2 of 3", role: "rejoining", once: []string{"m3"}, never: []string{force}},
		{members: "l f f f lost,rejoining", summary: "degraded: 4 of 5", role: "rejoining", once: []string{"m5"}},
		{members: "l f f f old,diverged,later,later", summary: "at risk: 4 of 5", role: "diverged", once: []string{"m5"}},
		{members: "l f lost,diverged", corrupt: 3, summary: "unavailable: an alarm blocks writes; 2 of 3", role: "diverged", never: []string{"remove", "aside"}},
		{members: "l f f", corrupt: 3, summary: "unavailable: an alarm blocks writes; 3 of 3", role: "follower", once: []string{"move its data directory aside"}},
		{
			members: "l,peerdiffers f,peerdiffers new", summary: "at risk: 2 of 3", role: "unstarted",
			once: []string{"a peer has a different history"}, never: []string{"Start it", "remove"},
		},
		{members: "l f f,differs", summary: "at risk: 3 of 3", role: "follower", once: []string{"move its data directory aside"}, never: []string{"disarm"}},
		{members: "l down f,differs", summary: "at risk: 2 of 3", role: "follower", once: []string{"cannot be replaced"}},
		{
			members: "l,unconfirmed f,unconfirmed f,behind", read: "refused", summary: "unavailable", role: "follower",
			once: []string{"`quoinutl recover --data-dir DATA_DIR` on m1 or", "on m2."}, never: []string{"election"},
		},
		{members: "l f f,unconfirmed", summary: "degraded: 3 of 3", role: "follower", once: []string{"not confirmed"}},
		{
			members: "lost,rejoining,later lost,peerlost lost,rejoining", read: "deadline", role: "rejoining",
			summary: "unavailable: no quorum; 3 of 3 voting members are reachable, but 1 has the cluster's data and 2 are needed",
			once:    []string{"original volumes", "on m2, which has the most data", force},
		},
		{
			members: "lost,peerlost lost,peerlost,longer lost,rejoining down down", read: "deadline", summary: "unavailable: no quorum; 3 of 5", role: "down",
			once: []string{"on m2,", "a peer lost its data"},
		},
		{members: "lost,longer lost,later lost,rejoining down down", read: "deadline", summary: "unavailable", role: "down", once: []string{"on m2,"}},
		{members: "lost lost lost,rejoining", read: "deadline", summary: "unavailable", role: "rejoining", once: []string{"network"}, never: []string{force}},
		{members: "lost,rejoining down down", read: "none", summary: "unavailable", role: "down", once: []string{"from a backup", "rolled-back data on m1"}, never: []string{force}},
		{
			members: "lost,rejoining down,unlisted down,unlisted", read: "none", summary: "unavailable", role: "down",
			once: []string{"list all members in --endpoints"}, never: []string{force, "backup"},
		},
	} {
		f := facts(c.members)
		f.Read = c.read
		if c.corrupt != 0 {
			f.Alarms = []*pb.AlarmMember{{MemberID: c.corrupt, Alarm: pb.AlarmType_CORRUPT}}
		}
		r := diagnosis.Judge(f)
		text, role := strings.Join(r.Reasons, "\n"), r.Members[len(r.Members)-1].Role
		if !strings.HasPrefix(r.Summary(), c.summary) || role != c.role ||
			slices.ContainsFunc(c.once, func(s string) bool { return strings.Count(text, s) != 1 }) ||
			slices.ContainsFunc(append(c.never, "delete", "empty "), func(s string) bool { return strings.Contains(text, s) }) {
			t.Errorf("%s: %s, role %s\n%s", c.members, r.Summary(), role, text)
		}
	}
}

func TestComparison(t *testing.T) {
	a, b := &diagnosis.Hash{Revision: 9, Value: 1}, &diagnosis.Hash{Revision: 9, Value: 2}
	compacted, failed := &diagnosis.Hash{Revision: 9, CompactRevision: 4, Value: 3}, &diagnosis.Hash{Trouble: "denied"}
	for _, c := range []struct {
		hashes []*diagnosis.Hash
		want   diagnosis.Comparison
		text   string
	}{
		{[]*diagnosis.Hash{a, a, a}, diagnosis.Equal, ""},
		{[]*diagnosis.Hash{a, nil, nil}, diagnosis.NotCompared, ""},
		{[]*diagnosis.Hash{a, a, nil}, diagnosis.Incomplete, ""},
		{[]*diagnosis.Hash{failed, failed, failed}, diagnosis.Incomplete, "(m1, m2, m3: denied)"},
		{[]*diagnosis.Hash{a, a, compacted}, diagnosis.Incomplete, "m3: hashed at revision 9, compacted at 4"},
		{[]*diagnosis.Hash{a, b, a}, diagnosis.Different, "(at revision 9, m1, m3: hash 1; m2: hash 2)"},
		{[]*diagnosis.Hash{failed, b, a}, diagnosis.Different, "(at revision 9, m2: hash 2; m3: hash 1)"},
	} {
		f := facts("l f f")
		for i, h := range c.hashes {
			f.Members[i].Hash = h
		}
		r := diagnosis.Judge(f)
		text, verdict := strings.Join(slices.Concat(r.Reasons, r.Notes), "\n"), diagnosis.Healthy
		if c.want == diagnosis.Different {
			verdict = diagnosis.Unavailable
		}
		if r.Comparison != c.want || r.Verdict != verdict || !strings.Contains(text, c.text) || (text == "") != (c.text == "") {
			t.Errorf("want %s and %q, got %s, %s: %s", c.want, c.text, r.Comparison, r.Verdict, text)
		}
	}
}

func TestRepairingMember(t *testing.T) {
	for _, c := range []struct{ members, read, step, summary, reason string }{
		{"l f down", "", "downloading a database from a peer, 1 MB of 2 MB", "at risk: 2 of 3", "1 MB of 2 MB. It returns on its own."},
		{"lost down down", "deadline", "waiting for a quorum", "unavailable: no quorum; 2 of 3 voting members are reachable, but 1 has the cluster's data",
			"a quorum. Keep its data directory"},
	} {
		f := facts(c.members)
		f.Read, f.Members[2].Trouble = c.read, rpctypes.RepairingText+" in its database: "+c.step
		r := diagnosis.Judge(f)
		text := strings.Join(r.Reasons, "\n")
		if !strings.HasPrefix(r.Summary(), c.summary) || r.Members[2].Role != "repairing" || !strings.Contains(text, c.reason) ||
			strings.Contains(text, "remove") || strings.Contains(text, "--force-new-cluster") {
			t.Errorf("%s: %s, role %s\n%s", c.members, r.Summary(), r.Members[2].Role, text)
		}
	}
}

func TestOutvotedMember(t *testing.T) {
	f := facts("l f down")
	f.Members[2].Trouble = rpctypes.OutvotedText + ": replacing the files"
	r := diagnosis.Judge(f)
	if text := strings.Join(r.Reasons, "\n"); r.Members[2].Role != "repairing" || !strings.Contains(text, "outvoted") || strings.Contains(text, "disk") {
		t.Errorf("role %s: %s", r.Members[2].Role, text)
	}
	f = facts("l f f")
	f.Members[2].Outvoted = &diagnosis.Outvoted{{Dir: "/kept", Bytes: 1}, {Dir: "/deleted"}}
	r = diagnosis.Judge(f)
	text := strings.Join(r.Reasons, "\n")
	if r.Verdict != diagnosis.Degraded || r.MayFail != 1 || !strings.Contains(text, "member diff /kept") || strings.Contains(text, "/deleted") ||
		!strings.Contains(text, "member acknowledge") {
		t.Errorf("%s: %s", r.Summary(), text)
	}
}

func TestMembersThatWaitForEachOthersRepair(t *testing.T) {
	const waiting = rpctypes.RepairingText + " in its WAL: waiting for a quorum of the other members"
	f := facts("lost down down")
	f.Read, f.Members[1].Trouble, f.Members[2].Trouble = "deadline", waiting, waiting
	for want, f := range map[string]diagnosis.Facts{"quoinutl recover --data-dir": f, "quoinutl salvage --data-dir": {Read: waiting}} {
		if got := diagnosis.Judge(f).Reasons[0]; !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
}

func TestRepairThatWaitsForSpace(t *testing.T) {
	f := facts("l f f")
	f.Members[2].Status, f.Members[2].Trouble = nil, rpctypes.RepairingText+" in its database: waiting for free disk space"
	wantReasons(t, f, []string{"Free space on its volume"}, []string{"start any member"})
}
