package member

import (
	"context"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// whileChanging proposes r for a user so that it is authorized before an auth change is applied, and applied after it.
func (m *Member) whileChanging(t *testing.T, change *pb.InternalRaftRequest, who auth.Identity, r *pb.InternalRaftRequest) (apply.Result, error) {
	t.Helper()
	w := NewWithT(t)
	root := m.Access.Root()
	outcomes := make(chan apply.Result, 1)
	changed := make(chan error, 1)
	m.Store.LockApply()
	commit := m.Node.Commit()
	ctx := context.WithoutCancel(t.Context())
	go func() {
		_, err := m.Proposer.ProposeIn(ctx, proposal.AnyTerm, root, change)
		changed <- err
	}()
	w.Eventually(m.Node.Commit, soon, "1ms").Should(Equal(commit + 1))
	go func() {
		result, err := m.ProposeFor(ctx, who, r)
		result.Err = err
		outcomes <- result
	}()
	w.Eventually(m.Node.Commit, soon, "1ms").Should(Equal(commit + 2))
	m.Store.UnlockApply()
	w.Expect(<-changed).To(Succeed())
	result := <-outcomes
	return result, result.Err
}

// startWithCertificateUser starts a member with some keys and leases. identify returns user u as identified by a client certificate.
func startWithCertificateUser(t *testing.T) (m *Member, identify func() auth.Identity) {
	t.Helper()
	w := NewWithT(t)
	m = startReady(t, wallClockConfig(t))
	m.awaitVersion(t, "3.7.0") // the last entry that the member proposes on its own
	m.enableAuth(t)
	for id := range int64(2) {
		_, err := m.LeaseGrant(t.Context(), m.Access.Root(), &pb.LeaseGrantRequest{ID: id + 1, TTL: 6000})
		w.Expect(err).NotTo(HaveOccurred())
	}
	w.Expect(m.putAs(t.Context(), m.Access.Root(), &pb.PutRequest{Key: []byte("a/old")})).To(Succeed())
	w.Expect(m.putAs(t.Context(), m.Access.Root(), &pb.PutRequest{Key: []byte("a/leased"), Lease: 1})).To(Succeed())
	return m, func() auth.Identity {
		who, err := m.Access.Identify(t.Context(), auth.Credentials{CommonName: "u"})
		w.Expect(err).NotTo(HaveOccurred())
		return who
	}
}

func addUser(name string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}}
}

// A certificate user has no token to renew. So the member authorizes a request again after a concurrent auth change, and applies it once.
//
// This test uses the wall clock: the apply loop waits for a mutex, which would stop simulated time.
func TestCertificateUserIsReauthorizedAfterAnAuthChange(t *testing.T) {
	t.Parallel()
	m, identify := startWithCertificateUser(t)
	for _, c := range []struct {
		name      string
		request   *pb.InternalRaftRequest
		revisions int64
	}{
		{"put", &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("a/put")}}, 1},
		{"put with a lease", &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("a/put"), Lease: 2}}, 1},
		{"delete", &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("a/old")}}, 1},
		{"txn", &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("a/txn")}}},
		}}}, 1},
		{"lease grant", &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 3, TTL: 6000}}, 0},
		{"lease revoke", &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := NewWithT(t)
			before, _ := m.Store.Revision()
			_, err := m.whileChanging(t, addUser("beside "+c.name), identify(), c.request)
			w.Expect(err).NotTo(HaveOccurred())
			w.Expect(m.Store.Revision()).To(Equal(before + c.revisions))
		})
	}
}

// The second authorization must deny what was revoked meanwhile.
//
// This test uses the wall clock: the apply loop waits for a mutex, which would stop simulated time.
func TestAuthChangesApplyToRequestsInFlight(t *testing.T) {
	t.Parallel()
	m, identify := startWithCertificateUser(t)
	put := func() *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("a/put")}}
	}
	w := NewWithT(t)
	token, _ := m.login(t, "u")
	_, err := m.whileChanging(t, addUser("other"), token, put())
	w.Expect(err).To(MatchError(auth.ErrAuthOldRevision), "a client with a token must log in again")

	revoke := &pb.InternalRaftRequest{AuthUserRevokeRole: &pb.AuthUserRevokeRoleRequest{Name: "u", Role: "r"}}
	_, err = m.whileChanging(t, revoke, identify(), put())
	w.Expect(err).To(MatchError(auth.ErrPermissionDenied))

	grant := &pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "u", Role: "r"}}
	_, err = m.Proposer.ProposeIn(t.Context(), proposal.AnyTerm, m.Access.Root(), grant)
	w.Expect(err).NotTo(HaveOccurred())
	remove := &pb.InternalRaftRequest{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: "u"}}
	_, err = m.whileChanging(t, remove, identify(), put())
	w.Expect(err).To(MatchError(auth.ErrPermissionDenied))
	w.Expect(m.get(t, "a/put")).To(BeEmpty())
}
