package interop

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// awaitName waits until a new member has published its name. One that waited long for a leader answers before.
func awaitName(t *testing.T, m *lab.Member) {
	t.Helper()
	testkit.WaitFor(t, m.Name+" is listed by its name", func() bool { return strings.Contains(lab.Listed(t, m), " "+m.Name+" ") })
}

func expectEqualLists(t *testing.T, members ...*lab.Member) string {
	t.Helper()
	want := lab.Listed(t, members[0])
	for _, m := range members[1:] {
		if got := lab.Listed(t, m); got != want {
			t.Errorf("%s (%s) lists\n%s\n%s (%s) lists\n%s", members[0].Name, members[0].Kind, want, m.Name, m.Kind, got)
		}
	}
	return want
}

// TestMembersOfMixedClusters changes the members of clusters of etcd and the server under test: with either as leader, through
// leader and followers, with learners of either kind. Promotions cross the peer port from one kind to the other.
func TestMembersOfMixedClusters(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	for _, kinds := range [][]lab.Kind{{lab.Etcd, lab.Etcd, subject}, {subject, subject, lab.Etcd}} {
		for _, leads := range []lab.Kind{lab.Etcd, subject} {
			t.Run(fmt.Sprintf("%s-%s-%s led by %s", kinds[0], kinds[1], kinds[2], leads), func(t *testing.T) {
				t.Parallel()
				c := lab.StartCluster(t, kinds...)
				keys := 0
				for _, kind := range []lab.Kind{subject, lab.Etcd} {
					for _, through := range []string{"leader", "follower"} {
						leader := lead(t, c, leads)
						at := leader
						if through == "follower" {
							at = others(c.Members, leader)[0]
							if at.Kind == leader.Kind {
								at = others(c.Members, leader)[1]
							}
						}
						comeAndGo(t, c, at, kind)
						putUntil(t, lab.Client(t, at), fmt.Sprint("mixed/", keys))
						keys++
					}
				}
				expectEqualMembers(t, c.Members, "mixed/", keys)
				before := expectEqualLists(t, c.Members...)
				for _, m := range c.Members {
					m.Kill(t)
				}
				c.Start(t, kinds...)
				if after := expectEqualLists(t, c.Members...); after != before {
					t.Errorf("after a restart the members are\n%s\nbefore they were\n%s", after, before)
				}
			})
		}
	}
}

// comeAndGo adds a learner of a kind through one member, promotes it, moves it to another URL, and removes it again.
func comeAndGo(t *testing.T, c *lab.Cluster, at *lab.Member, kind lab.Kind) {
	t.Helper()
	client := pb.NewClusterClient(at.Conn(t))
	m := c.Newcomer(t)
	id := lab.AddMember(t, at, m, true)
	lab.Succeeding(t, func() (struct{}, error) { // the leader may have to apply it yet
		_, err := client.MemberPromote(deadline(t), &pb.MemberPromoteRequest{ID: id})
		if err == nil {
			t.Fatal("a learner that was never started is promoted")
		}
		if !strings.Contains(err.Error(), "in sync with leader") {
			return struct{}{}, fmt.Errorf("promotion of a learner that was never started: %w", err)
		}
		return struct{}{}, nil
	})
	m.StartLearner(t, kind)
	lab.PromoteMember(t, at, id)
	all := append(slices.Clone(c.Members), m)
	for _, one := range all { // until the promotion is applied everywhere
		lab.Succeeding(t, func() (*pb.RangeResponse, error) {
			return pb.NewKVClient(one.Conn(t)).Range(deadline(t), everything(0))
		})
	}
	expectEqualLists(t, all...)
	lab.Succeeding(t, func() (*pb.MemberUpdateResponse, error) {
		return client.MemberUpdate(deadline(t), &pb.MemberUpdateRequest{
			ID: id, PeerURLs: []string{strings.Replace(m.PeerURL, "127.0.0.1", "localhost", 1)},
		})
	})
	expectEqualLists(t, all...)
	putUntil(t, lab.Client(t, m), "through-the-newcomer")
	lab.RemoveMember(t, at, id)
	m.AwaitEnd(t)
	expectEqualLists(t, c.Members...)
}

// TestMemberRules sends the same changes to a cluster of etcd and to one of the server under test, and compares what is refused
// and why.
func TestMemberRules(t *testing.T) {
	subject := lab.Subject(t)
	t.Parallel()
	var said [2][]string
	t.Run("kinds", func(t *testing.T) {
		for i, kind := range []lab.Kind{lab.Etcd, subject} {
			t.Run(string(kind), func(t *testing.T) {
				t.Parallel()
				said[i] = memberRules(t, lab.StartCluster(t, kind, kind, kind))
			})
		}
	})
	if a, b := strings.Join(said[0], "\n"), strings.Join(said[1], "\n"); a != b {
		t.Errorf("etcd says\n%s\n%s says\n%s", a, subject, b)
	}
}

func memberRules(t *testing.T, c *lab.Cluster) (said []string) {
	t.Helper()
	leader := lab.LeaderOf(t, c.Members...)
	followers := others(c.Members, leader)
	note := func(what string, err error) {
		said = append(said, fmt.Sprint(what, ": ", err))
	}
	healthy := true
	at := func(m *lab.Member) pb.ClusterClient {
		lab.Listed(t, m) // etcd decides by what the member has applied, and may let a change pass that the one before forbids
		awaitHealth(t, m, healthy)
		return pb.NewClusterClient(m.Conn(t))
	}
	add := func(what string, m *lab.Member, learner bool, urls ...string) uint64 {
		response, err := at(m).MemberAdd(deadline(t), &pb.MemberAddRequest{PeerURLs: urls, IsLearner: learner})
		note(what, err)
		return response.GetMember().GetID()
	}
	remove := func(what string, m *lab.Member, id uint64) {
		_, err := at(m).MemberRemove(deadline(t), &pb.MemberRemoveRequest{ID: id})
		note(what, err)
	}
	promote := func(what string, m *lab.Member, id uint64) {
		_, err := at(m).MemberPromote(deadline(t), &pb.MemberPromoteRequest{ID: id})
		note(what, err)
	}
	update := func(what string, m *lab.Member, id uint64, urls ...string) {
		_, err := at(m).MemberUpdate(deadline(t), &pb.MemberUpdateRequest{ID: id, PeerURLs: urls})
		note(what, err)
	}
	id := lab.AddMember(t, leader, lab.Absent("http://127.0.0.1:1"), true)
	add("a second learner", leader, true, "http://127.0.0.1:2")
	add("a taken URL", followers[0], false, leader.PeerURL)
	add("no URL", leader, false)
	add("a bad URL", leader, false, "bad")
	add("a URL with a path", leader, false, "http://127.0.0.1:3/x")
	promote("never started, by the leader", leader, id)
	promote("never started, by a follower", followers[0], id)
	promote("a voter, by a follower", followers[0], idOf(t, leader))
	promote("nobody, by a follower", followers[1], 77)
	update("nobody", leader, 77, "http://127.0.0.1:4")
	update("to its own URL", leader, id, "http://127.0.0.1:1")
	update("to a taken URL", followers[0], id, leader.PeerURL)
	remove("nobody", leader, 77)
	remove("the learner", followers[0], id)
	remove("the learner again", leader, id)
	promote("a removed one", followers[0], id)
	update("a removed one", leader, id, "http://127.0.0.1:5")
	first := add("a voter", leader, false, "http://127.0.0.1:6")
	second := add("a second voter that is not started", followers[0], false, "http://127.0.0.1:7")
	add("a third voter that is not started", leader, false, "http://127.0.0.1:8")
	remove("a started one, with two that are not", leader, idOf(t, followers[0]))
	remove("one that is not started", followers[0], first)
	remove("the other that is not started", leader, second)
	move := func(what string, m *lab.Member, target uint64) {
		_, err := pb.NewMaintenanceClient(m.Conn(t)).MoveLeader(deadline(t), &pb.MoveLeaderRequest{TargetID: target})
		note(what, err)
	}
	leader = lab.LeaderOf(t, c.Members...) // which may be another one by now
	followers = others(c.Members, leader)
	move("leadership by a follower", followers[0], idOf(t, followers[1]))
	move("leadership to nobody", leader, 77)
	move("leadership to itself", leader, idOf(t, leader))
	followers[0].Kill(t)
	healthy = false
	add("a voter, with one down", leader, false, "http://127.0.0.1:9")
	add("a learner, with one down", leader, true, "http://127.0.0.1:9")
	remove("one that is up, with one down", leader, idOf(t, followers[1]))
	return said
}

// awaitHealth waits until a member finds its cluster healthy or not: each goes by its own connections, and by how long they last.
// It asks for a change that nobody allows.
//
// A follower of etcd may respond to a change before the leader has applied it. The leader then drops the next change, which never
// gets a response. A linearizable read in between waits for the leader.
func awaitHealth(t *testing.T, m *lab.Member, healthy bool) {
	t.Helper()
	lab.MembersOf(t, m)
	defer lab.MembersOf(t, m)
	lab.Succeeding(t, func() (struct{}, error) {
		_, err := pb.NewClusterClient(m.Conn(t)).MemberAdd(deadline(t), &pb.MemberAddRequest{PeerURLs: []string{m.PeerURL}})
		switch {
		case err == nil:
			t.Fatalf("%s added its own URL again", m.Kind)
		case healthy && status.Code(err) == codes.Unavailable, !healthy && !strings.Contains(err.Error(), "unhealthy cluster"):
			return struct{}{}, fmt.Errorf("healthy was to be %v: %w", healthy, err)
		}
		return struct{}{}, nil
	})
}

// TestForcedDirectoriesChangeHands loses a cluster of one kind but for one directory, lets either kind go on from it alone, and
// opens what it leaves with the other.
func TestForcedDirectoriesChangeHands(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	for _, by := range []lab.Kind{lab.Etcd, subject} {
		for _, forcing := range []lab.Kind{lab.Etcd, subject} {
			t.Run(fmt.Sprintf("of %s, forced by %s", by, forcing), func(t *testing.T) {
				t.Parallel()
				c := lab.PrepareCluster(t, 3, "--snapshot-count=100", "--snapshot-catchup-entries=50")
				c.Start(t, by, by, by)
				w := newWriter(seed(t))
				w.write(t, c.Members[0], 500)
				lab.AddMember(t, c.Members[1], lab.Absent("http://127.0.0.1:1"), true)
				w.write(t, c.Members[1], 50)
				lab.LeaderOf(t, c.Members...)
				survivor := c.Members[2]
				lab.Succeeding(t, func() (*pb.RangeResponse, error) {
					return pb.NewKVClient(survivor.Conn(t)).Range(deadline(t), everything(0))
				})
				before := readState(t, survivor, w.compacted)
				id := idOf(t, survivor)
				// Forced etcd drops what is not committed by its log, which says so late unless it is closed in order.
				survivor.Stop(t)
				for _, m := range c.Members[:2] {
					m.Kill(t)
				}
				survivor.Start(t, forcing, "--force-new-cluster")
				for _, next := range []lab.Kind{subject, lab.Etcd, subject} {
					expectState(t, survivor, before)
					if list := lab.Listed(t, survivor); strings.Count(list, "\n") != 0 || !strings.HasPrefix(list, fmt.Sprintf("%x ", id)) {
						t.Errorf("%s lists\n%s", survivor.Kind, list)
					}
					survivor.Kill(t)
					survivor.Start(t, next)
				}
				m := c.Newcomer(t)
				lab.AddMember(t, survivor, m, false)
				m.Start(t, lab.Etcd)
				awaitName(t, m)
				expectEqualLists(t, survivor, m)
				expectState(t, m, before)
			})
		}
	}
}
