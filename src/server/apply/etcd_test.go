package apply

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/auth"
	"quoin.dev/server/internal/legacy"
)

func TestChecksThatEtcdReleasesLack(t *testing.T) {
	w, m := NewWithT(t), newMachine(t)
	grant := func(key, end string) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{
			Name: "app", Perm: &authpb.Permission{PermType: authpb.Permission_WRITE, Key: []byte(key), RangeEnd: []byte(end)},
		}}
	}
	for _, name := range []string{auth.Root, "app"} {
		m.apply(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: name}},
			&pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: name}},
			&pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: name, Role: name}})
	}
	w.Expect(m.apply(grant("own", ""), &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 60}},
		entry(&pb.PutRequest{Key: []byte("other"), Lease: 1}), &pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}}).Err).To(Succeed())
	// expect takes the last release that waives a request, if any, and the first that does not.
	expect := func(user string, r *pb.InternalRaftRequest, lax, strict string) {
		t.Helper()
		r.Header = &pb.RequestHeader{Username: user, AuthRevision: m.Auth.View().Revision()}
		w.Expect(m.apply(r).Err).To(HaveOccurred())
		w.Expect(m.Waives(strict, r) || m.Waives("3.7.0", r) || m.Waives("", r)).To(BeFalse())
		if lax != "" {
			w.Expect(m.Waives(lax, r) && m.Waives(legacy.Laxest, r)).To(BeTrue())
			w.Expect(m.ApplyWaived(r, 1, false).Err).To(Succeed())
		}
	}
	leased := &pb.PutRequest{Key: []byte("own"), Lease: 1}
	expect("app", entry(leased), "", legacy.Laxest)
	expect("app", entry(del("other")), "", legacy.Laxest)
	expect("app", entry(txn(op(leased), op(put("other", "")))), "", legacy.Laxest)
	expect("app", grant("b", "a"), "", legacy.Laxest)
	expect("app", entry(txn(op(leased))), "3.4.43", "3.4.44")
	expect("app", entry(txn(op(txn(op(&pb.PutRequest{Key: []byte("own"), PrevKv: true}))))), "3.5.29", "3.5.30")
	expect("app", entry(txn(op(txn(op(put("other", "")))))), "3.5.27", "3.5.28")
	expect(auth.Root, grant("b", "a"), "3.5.7", "3.5.8")

	m.apply(&pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}})
	expect("app", entry(txn(op(put("own", "")))), "", legacy.Laxest)
	expect("app", entry(txn(op(txn(op(put("own", "")))))), "3.6.13", "3.6.14")
	expect("app", entry(del("other")), "3.5.35", "3.5.36")
}
