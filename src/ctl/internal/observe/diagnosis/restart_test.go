package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

const day = 24 * time.Hour

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// restartFacts are those of three healthy members that started together a day ago. m3 has two peer URLs.
func restartFacts() diagnosis.Facts {
	f := facts("l f f")
	f.Now = now
	for i := range f.Members {
		f.Members[i].Restart = &diagnosis.Restart{
			Started: now.Add(-day), Settings: map[string]string{diagnosis.QuotaSetting: "1000000"}, Gates: map[string]bool{"LeaseCheckpoint": false},
		}
	}
	f.Members[2].Listed.PeerURLs = []string{"https://a", "https://b"}
	return f
}

func TestFindingsAboutTheNextRestart(t *testing.T) {
	type members = []diagnosis.Member
	lifetime := func(total, left time.Duration) func(members) {
		return func(m members) {
			l := diagnosis.Lifetime{File: "m.crt", NotBefore: now.Add(left - total), NotAfter: now.Add(left)}
			m[0].Restart.Lifetimes = []diagnosis.Lifetime{l, l}
		}
	}
	dials := func(a, b string) []diagnosis.Dial {
		return []diagnosis.Dial{{Peer: 3, URL: "https://a", Cause: a}, {Peer: 3, URL: "https://b", Cause: b}}
	}
	quota := func(changed int, started time.Duration) func(members) {
		return func(m members) {
			m[changed].Restart.Settings[diagnosis.QuotaSetting], m[2].Restart.Started = "0", now.Add(-started)
		}
	}
	for name, c := range map[string]struct {
		change        func(members)
		verdict       diagnosis.Verdict
		finding, note string
	}{
		"nothing is wrong": {change: func(members) {}},
		"a year's certificate has 6 days left": {change: lifetime(365*day, 6*day), verdict: diagnosis.Degraded,
			finding: "The certificate in m.crt expires on 2030-01-07 at 00:00 UTC, and new connections will then fail. Replace it on m1. "},
		"a year's certificate has 8 days left":     {change: lifetime(365*day, 8*day)},
		"an hour's certificate is due for renewal": {change: lifetime(time.Hour, 5*time.Minute)},
		"an hour's certificate was not renewed":    {change: lifetime(time.Hour, 2*time.Minute), verdict: diagnosis.Degraded, finding: "expires on"},
		"each member reaches another peer URL": {change: func(m members) {
			m[0].Restart.Dials, m[1].Restart.Dials = dials("", "timeout"), dials("timeout", "")
		}},
		"a spare peer URL is dead": {change: func(m members) { m[0].Restart.Dials = dials("", "refused") },
			finding: "No member can connect to m3 at https://b"},
		"a spare peer URL leads to another member": {change: func(m members) { m[0].Restart.Dials = dials("", "other-member") },
			verdict: diagnosis.Degraded, finding: "m1 cannot open a new connection to m3 at https://b"},
		"a user without the root role sees untrusted clients": {change: func(m members) { m[1].Restart.UntrustedConnections = 2 },
			verdict: diagnosis.Degraded, finding: "m2 has 2 client connections that its --trusted-ca-file would now refuse (the root role"},
		"a quota has differed from the start": {change: quota(2, day),
			finding: "--quota-backend-bytes differs between members (m1, m2: 1000000 (1.0 MB); m3: none)"},
		"a quota is being changed":           {change: quota(2, time.Minute), note: "rolling change"},
		"a rolling change was abandoned":     {change: quota(2, time.Hour), finding: "differs"},
		"a restart did not change a quota":   {change: quota(1, time.Minute), finding: "differs"},
		"a member does not report a setting": {change: func(m members) { m[0].Restart.Settings["election-timeout"] = "1s" }},
		"a gate differs": {change: func(m members) { m[0].Restart.Gates["LeaseCheckpoint"] = true },
			finding: "The feature gate LeaseCheckpoint differs between members (m1: true; m2, m3: false)"},
		"a gate differs between etcd and quoin": {change: func(m members) {
			m[0].Restart.Gates["LeaseCheckpoint"], m[0].Software.Implementation = true, "etcd"
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := restartFacts()
			c.change(f.Members)
			r := diagnosis.Judge(f)
			if r.Verdict != c.verdict {
				t.Errorf("got verdict %v, want %v", r.Verdict, c.verdict)
			}
			expectOnly := func(texts []string, want string) {
				if want == "" && len(texts) > 0 || want != "" && (len(texts) != 1 || !strings.Contains(texts[0], want)) {
					t.Errorf("got %q, want only %q", texts, want)
				}
			}
			expectOnly(r.Reasons, c.finding)
			expectOnly(r.Notes, c.note)
		})
	}
}

func TestIgnoreQuotaHidesNothingElse(t *testing.T) {
	for members, want := range map[string]diagnosis.Verdict{"l,full f,full f,full": diagnosis.Healthy, "l,full f,full down": diagnosis.AtRisk} {
		f := facts(members)
		f.Alarms = []*pb.AlarmMember{{MemberID: 1, Alarm: pb.AlarmType_NOSPACE}}
		if got := diagnosis.Judge(f).Verdict; got != diagnosis.Unavailable {
			t.Errorf("%s, without the option: got %v", members, got)
		}
		f.IgnoreQuota = true
		if r := diagnosis.Judge(f); r.Verdict != want || !strings.Contains(strings.Join(r.Notes, "\n"), "NOSPACE") {
			t.Errorf("%s: got %v with the notes %q, want %v and a note on NOSPACE", members, r.Verdict, r.Notes, want)
		}
		f.Alarms[0].Alarm = pb.AlarmType_CORRUPT
		if got := diagnosis.Judge(f).Verdict; got != diagnosis.Unavailable {
			t.Errorf("%s, with a CORRUPT alarm: got %v", members, got)
		}
	}
}

func TestReclaimIsAdvisedOnlyIfThereIsHistory(t *testing.T) {
	for historyBytes, want := range map[int64]string{1 << 20: "little history to discard", 40 << 20: "Run `quoinctl reclaim`"} {
		f := facts("l,full")
		f.Members[0].Space = &usagepb.SpaceResponse{Total: &usagepb.Space{LiveBytes: 40 << 20, HistoryBytes: historyBytes}}
		if got := strings.Join(diagnosis.Judge(f).Reasons, "\n"); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
