package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"quoin.dev/pkg/testkit"
)

// Succeeding repeats a call until it succeeds: a change of membership waits until members are connected for long enough, and
// a promotion until the learner has caught up.
func Succeeding[T any](t testing.TB, call func() (T, error)) T {
	t.Helper()
	var v T
	testkit.WaitNoError(t, "the call succeeds", func() (err error) { v, err = call(); return err })
	return v
}

// AddMember adds m through at, prepares it to join, and returns its ID.
func AddMember(t testing.TB, at, m *Member, learner bool) uint64 {
	t.Helper()
	added := Succeeding(t, func() (*pb.MemberAddResponse, error) {
		response, err := pb.NewClusterClient(at.Conn(t)).MemberAdd(deadline(t), &pb.MemberAddRequest{PeerURLs: []string{m.PeerURL}, IsLearner: learner})
		// One of these comes if the answer to an earlier attempt was lost.
		if err == nil || !strings.Contains(err.Error(), "Peer URLs already exists") && !strings.Contains(err.Error(), "not enough started members") {
			return response, err
		}
		list := MembersOf(t, at)
		i := slices.IndexFunc(list, func(one *pb.Member) bool { return slices.Contains(one.PeerURLs, m.PeerURL) })
		if i < 0 {
			return nil, err
		}
		return &pb.MemberAddResponse{Member: list[i], Members: list}, nil
	})
	m.Joins(added.Members)
	return added.Member.ID
}

// MembersOf are the members as one of them lists them.
func MembersOf(t testing.TB, m *Member) []*pb.Member {
	t.Helper()
	return Succeeding(t, func() (*pb.MemberListResponse, error) {
		return pb.NewClusterClient(m.Conn(t)).MemberList(deadline(t), &pb.MemberListRequest{Linearizable: true})
	}).Members
}

// PromoteMember promotes a learner once it has caught up.
func PromoteMember(t testing.TB, at *Member, id uint64) {
	t.Helper()
	lost := false
	Succeeding(t, func() (*pb.MemberPromoteResponse, error) {
		response, err := pb.NewClusterClient(at.Conn(t)).MemberPromote(deadline(t), &pb.MemberPromoteRequest{ID: id})
		if lost && err != nil && strings.Contains(err.Error(), "can only promote a learner") {
			return &pb.MemberPromoteResponse{}, nil // by an earlier attempt
		}
		lost = lost || err != nil && !strings.Contains(err.Error(), "in sync with leader")
		return response, err
	})
}

// RemoveMember removes a member through at.
func RemoveMember(t testing.TB, at *Member, id uint64) {
	t.Helper()
	Succeeding(t, func() (*pb.MemberRemoveResponse, error) {
		response, err := pb.NewClusterClient(at.Conn(t)).MemberRemove(deadline(t), &pb.MemberRemoveRequest{ID: id})
		if err != nil && strings.Contains(err.Error(), "member not found") {
			return &pb.MemberRemoveResponse{}, nil // the answer to an earlier attempt was lost
		}
		return response, err
	})
}

// Listed are the members as one of them lists them, one a line.
func Listed(t testing.TB, m *Member) string {
	t.Helper()
	var lines []string
	for _, one := range MembersOf(t, m) {
		lines = append(lines, fmt.Sprintf("%x %s %v %v %v", one.ID, one.Name, one.PeerURLs, one.ClientURLs, one.IsLearner))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// LeaderOf waits until members agree on a leader among them, and returns it.
func LeaderOf(t testing.TB, members ...*Member) *Member {
	t.Helper()
	ctx := deadline(t)
	for {
		byID, said := map[uint64]*Member{}, map[uint64]int{}
		for _, m := range members {
			short, cancel := context.WithTimeout(ctx, 3*time.Second)
			s, err := pb.NewMaintenanceClient(m.Conn(t)).Status(short, &pb.StatusRequest{}, grpc.WaitForReady(true))
			cancel()
			if err == nil {
				byID[s.Header.MemberId] = m
				said[s.Leader]++
			}
		}
		for id, n := range said {
			if n == len(members) && byID[id] != nil {
				return byID[id]
			}
		}
		select {
		case <-ctx.Done():
			t.Fatal("there is no leader")
		case <-time.After(50 * time.Millisecond):
		}
	}
}
