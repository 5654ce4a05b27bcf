package printer

import (
	"fmt"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/plain"
)

// Messages about membership changes pad IDs to 16 characters. Scripts that cut columns rely on that.

// MemberAdd also prints the environment variables for starting the new member. It uses the caller's peerURLs, because the
// response reorders them.
func (s *simple) MemberAdd(name string, peerURLs []string, r *pb.MemberAddResponse) error {
	added := r.GetMember()
	as := ""
	if added.GetIsLearner() {
		as = "as learner "
	}
	plain.Fprintf(s.out, "Member %16x added %sto cluster %16x\n", added.GetID(), as, r.GetHeader().GetClusterId())
	var initialCluster []string
	for _, m := range r.GetMembers() {
		called := m.GetName()
		if m.GetID() == added.GetID() {
			called = name
		}
		for _, u := range m.GetPeerURLs() {
			initialCluster = append(initialCluster, called+"="+u)
		}
	}
	plain.Fprintf(s.out, "\nETCD_NAME=%q\n", name)
	plain.Fprintf(s.out, "ETCD_INITIAL_CLUSTER=%q\n", strings.Join(initialCluster, ","))
	plain.Fprintf(s.out, "ETCD_INITIAL_ADVERTISE_PEER_URLS=%q\n", strings.Join(peerURLs, ","))
	plain.Fprintf(s.out, "ETCD_INITIAL_CLUSTER_STATE=%q\n", "existing")
	return s.out.Flush()
}

func (s *simple) MemberRemove(id uint64, r *pb.MemberRemoveResponse) error {
	return s.member(id, "removed from", r.GetHeader())
}

func (s *simple) MemberUpdate(id uint64, r *pb.MemberUpdateResponse) error {
	return s.member(id, "updated in", r.GetHeader())
}

func (s *simple) MemberPromote(id uint64, r *pb.MemberPromoteResponse) error {
	return s.member(id, "promoted in", r.GetHeader())
}

func (s *simple) member(id uint64, what string, h *pb.ResponseHeader) error {
	plain.Fprintf(s.out, "Member %16x %s cluster %16x\n", id, what, h.GetClusterId())
	return s.out.Flush()
}

func (s *simple) MoveLeader(leader, target uint64, _ *pb.MoveLeaderResponse) error {
	plain.Fprintf(s.out, "Leadership transferred from %s to %s\n", id(leader), id(target))
	return s.out.Flush()
}

// Alarm separates the fields with two spaces, as etcdctl usually does. etcdctl uses the protobuf text format, which
// may print one space or two.
func (s *simple) Alarm(r *pb.AlarmResponse) error {
	for _, a := range r.GetAlarms() {
		var parts []string
		if a.GetMemberID() != 0 {
			parts = append(parts, fmt.Sprintf("memberID:%d", a.GetMemberID()))
		}
		if a.GetAlarm() != pb.AlarmType_NONE {
			parts = append(parts, "alarm:"+a.GetAlarm().String())
		}
		plain.Fprintln(s.out, strings.Join(parts, "  "))
	}
	return s.out.Flush()
}

func (s *simple) Downgrade(action client.DowngradeAction, r *pb.DowngradeResponse) error {
	plain.Fprintf(s.out, "Downgrade %s success, cluster version %s\n", strings.ToLower(action.String()), r.GetVersion())
	return s.out.Flush()
}
