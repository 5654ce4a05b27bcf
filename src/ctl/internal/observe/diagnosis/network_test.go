package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// link gives the members the links in a text like "12=refused 13=up". The digits are the reporter and its peer.
func link(members []diagnosis.Member, text string, downFor time.Duration) {
	for word := range strings.FieldsSeq(text) {
		m, l := &members[word[0]-'1'], diagnosis.Link{Peer: uint64(word[1] - '0'), Cause: word[3:], DownFor: downFor}
		if l.Cause == "up" {
			l = diagnosis.Link{Peer: l.Peer, Connected: true}
		}
		if m.Network == nil {
			m.Network = &diagnosis.Network{}
		}
		m.Network.Links = append(m.Network.Links, l)
	}
}

func TestPeerConnections(t *testing.T) {
	all := func(cause string) string { return strings.ReplaceAll("12=? 13=? 21=? 23=? 31=? 32=?", "?", cause) }
	for _, c := range []struct {
		members, links, read, first string
		once, never                 []string
	}{
		{
			"lost lost lost", all("certificate-expired"), "deadline", "m1, m2, m3 cannot connect to each other's peer ports: a peer certificate has expired",
			[]string{"--peer-cert-file", "recovers on its own"}, []string{"Start the members", "has no leader"},
		},
		{"lost lost lost", all("of-a-later-version"), "deadline", "m1, m2, m3 cannot connect", []string{"server logs"}, nil},
		{
			"lost down down", "12=certificate-untrusted 13=certificate-untrusted", "deadline", "m1 cannot connect to the peer ports of m2, m3",
			[]string{"--peer-trusted-ca-file"}, []string{"quoinutl recover", "systemctl"},
		},
		{"lost down down", "12=refused 13=dns", "deadline", "A linearizable read failed", []string{"quoinutl recover", "Check DNS"}, nil},
		{"lost down down", "12=other-cluster 13=other-cluster", "deadline", "m1 cannot", []string{"its --data-dir"}, []string{"quoinutl recover", "systemctl"}},
		{"l f down", "13=refused 23=refused", "", "m3 is unreachable", []string{"m1 cannot connect to it either (for 1m0s)", "member replace m3"}, nil},
		{"l f down", "13=up", "", "m3 is up according to its peers", []string{"--advertise-client-urls"}, []string{"replace", "remove"}},
		{"lost lost down", "13=up", "deadline", "A linearizable read failed", []string{"It is running", "--advertise-client-urls"}, nil},
		{"l f lost", "13=certificate-name 23=certificate-name", "", "m1, m2 cannot connect to the peer port of m3", []string{"SANs"}, nil},
		{"lost lost down", "12=tls 13=tls 21=tls 23=tls", "deadline", "m1, m2 cannot connect to each other's peer ports or to the peer port of m3", nil, nil},
		{"l f f", "23=timeout 32=timeout", "", "m2, m3 cannot connect to each other's", []string{"firewall"}, nil},
		{"l f f", "12=timeout 23=timeout", "", "m1 cannot connect to the peer port of m2", []string{"m2 cannot connect to the peer port of m3"}, nil},
		{"l f f new", "14=scheme", "", "m1 cannot connect to the peer port of 4", []string{"same scheme"}, []string{"Start it"}},
		{"l f f,rejoining", "13=other 31=other", "", "m3 reports", nil, []string{"cannot connect"}},
	} {
		f := facts(c.members)
		f.Read = c.read
		link(f.Members, c.links, time.Minute)
		if r := wantReasons(t, f, c.once, c.never); len(r.Reasons) == 0 || !strings.HasPrefix(r.Reasons[0], c.first) {
			t.Errorf("%s, %s: %q, want %q first", c.members, c.links, r.Reasons, c.first)
		}
	}
}

func TestMembersThatCannotBeQueried(t *testing.T) {
	const timeout = "context deadline exceeded"
	for _, c := range []struct{ members, links, trouble, want string }{
		{"l down down", "12=up 13=up", "connection refused", "degraded: 3 of 3"},
		{"l down down", "12=up 13=refused", "connection refused", "at risk: 2 of 3"},
		{"l f down", "13=up 23=timeout", "connection refused", "at risk: 2 of 3"},
		{"l f down", "", "connection refused", "at risk: 2 of 3"},
		{"l f down", "13=up 23=up", timeout, "at risk: 2 of 3"},     // it may just have frozen
		{"l down down", "12=up 13=up", timeout, "degraded: 3 of 3"}, // the read needed one of them, so a firewall is in the way
	} {
		f := facts(c.members)
		link(f.Members, c.links, time.Minute)
		for i := range f.Members {
			if f.Members[i].Status == nil {
				f.Members[i].Trouble = c.trouble
			}
		}
		if got := diagnosis.Judge(f).Summary(); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// A rollout asks right after a restart. Behind a firewall, the first attempt to connect has not even failed by then.
func TestLinkThatHasJustGoneDown(t *testing.T) {
	for _, links := range []string{"13=refused 23=refused", "13=closed", "23=timeout", "31= 32="} {
		f := facts("l f f")
		link(f.Members, links, 0)
		if r := wantReasons(t, f, []string{"cannot connect"}, nil); r.Verdict != diagnosis.Degraded {
			t.Errorf("%s: %s", links, r.Summary())
		}
	}
}

func TestLinksThatNeedNoFinding(t *testing.T) {
	f := facts("l f f")
	link(f.Members, "12=up 18= 19=refused", time.Minute)
	if r := diagnosis.Judge(f); r.Verdict != diagnosis.Healthy {
		t.Errorf("%q", r.Reasons)
	}
}

func TestExpiredCertificates(t *testing.T) {
	f := facts("l f f")
	for i := range 2 {
		f.Members[i].Network = &diagnosis.Network{Expired: []diagnosis.Certificate{{File: "/peer.crt"}, {File: "/ca.crt", IsCA: true}}}
	}
	if r := wantReasons(t, f, []string{"certificate of m1, m2 expired", "Replace /peer.crt"}, []string{"/ca.crt"}); r.Verdict != diagnosis.Degraded {
		t.Error(r.Summary())
	}
	link(f.Members, "13=certificate-expired", time.Minute)
	wantReasons(t, f, []string{"Replace /ca.crt"}, nil)
}

func TestLeaderlessWithoutALogin(t *testing.T) {
	for _, c := range []struct {
		links, summary string
		once, never    []string
	}{
		{"", "no leader; the quorum may be lost", []string{"quoinutl recover", "add them to --endpoints"}, nil},
		{"12=refused 13=", "no quorum; 1 of 3 members is reachable", []string{"quoinutl recover", "Member 2 is", "refused", "Member 3 is"}, nil},
		{"12=up 13=refused", "no leader; 2 of 3 members are running", []string{"An election"}, []string{"quoinutl recover"}},
		{"12=tls 13=tls", "no leader; 3 of 3 members are running", []string{"peer ports of member 2, member 3"}, []string{"quoinutl recover"}},
	} {
		f := diagnosis.Facts{Read: "no leader", Leaderless: []diagnosis.Member{{Listed: &pb.Member{ID: 1}, Endpoint: "m1:2379"}}}
		link(f.Leaderless, c.links, time.Minute)
		if r := wantReasons(t, f, append(c.once, "m1:2379 has no leader"), c.never); r.Summary() != "unavailable: "+c.summary {
			t.Errorf("%s: %s", c.links, r.Summary())
		}
	}
}

// Members that have lost data reject each other's streams, and may wait for an operator. Without a login, only their logs tell.
func TestLeaderlessMembersThatRejectEachOther(t *testing.T) {
	f := diagnosis.Facts{Read: "no leader"}
	for i, endpoint := range []string{"m1:2379", "m2:2379", "m3:2379"} {
		f.Leaderless = append(f.Leaderless, diagnosis.Member{Listed: &pb.Member{ID: uint64(i + 1)}, Endpoint: endpoint})
	}
	link(f.Leaderless, "12=other 13=other 21=other 23=other 31=other 32=other", time.Minute)
	wantReasons(t, f, []string{"cannot connect", "If the failure persists, check the server logs"}, []string{"recovers on its own"})
}

// The peers of a member that has just frozen are still connected to it. Which step times out depends on TLS and on the login.
func TestFrozenMemberIsNotUp(t *testing.T) {
	for _, trouble := range []string{
		"context deadline exceeded", "TLS handshake timed out", "the server accepts connections but does not respond (hung, or still starting)",
		"dial tcp 192.0.2.1:2379: i/o timeout",
	} {
		f := facts("l f f")
		f.Members[2].Status, f.Members[2].Trouble = nil, trouble
		link(f.Members, "12=up 13=up 21=up 23=up", 0)
		if r := diagnosis.Judge(f); r.Verdict != diagnosis.AtRisk {
			t.Errorf("%s: %s", trouble, r.Summary())
		}
	}
}
