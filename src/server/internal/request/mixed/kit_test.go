package mixed

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/legacy"
)

type request = pb.InternalRaftRequest

type noTokens struct{ auth.TokenProvider }

func (noTokens) Enable()  {}
func (noTokens) Disable() {}

func grant(key, end string) *request {
	return &request{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{
		Name: "app", Perm: &authpb.Permission{PermType: authpb.Permission_WRITE, Key: []byte(key), RangeEnd: []byte(end)},
	}}
}

func put(key string, lease int64) *request {
	return &request{Put: &pb.PutRequest{Key: []byte(key), Lease: lease}}
}

// txn takes puts and transactions.
func txn(parts ...*request) *request {
	r := &pb.TxnRequest{}
	for _, part := range parts {
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: part.Put}}
		if part.Txn != nil {
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: part.Txn}
		}
		r.Success = append(r.Success, op)
	}
	return &request{Txn: r}
}

// newState returns a state in which the user "app" may write "own", and lease 1 holds "other".
func newState(t *testing.T) *apply.State {
	w := NewWithT(t)
	b, err := backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db"), NoSync: true})
	w.Expect(err).To(Succeed())
	view := b.View()
	defer view.Close()
	s := &apply.State{Auth: auth.New(noTokens{}), Rows: b}
	var errs [3]error
	s.Leases, errs[0] = lease.Load(view, b, lease.Options{MinTTL: 2})
	s.Alarms, errs[1] = apply.LoadAlarms(view, b)
	s.KV, errs[2] = mvcc.Open(b, mvcc.Options{Leases: s.Leases})
	w.Expect(cmp.Or(errors.Join(errs[:]...), s.Auth.Load(view, b))).To(Succeed())
	t.Cleanup(func() {
		s.KV.Close()
		b.Commit(backend.Applied{})
		w.Expect(b.Close()).To(Succeed())
	})
	var setup []*request
	for _, name := range []string{auth.Root, "app"} {
		setup = append(setup, &request{AuthUserAdd: &pb.AuthUserAddRequest{Name: name}}, &request{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: name}},
			&request{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: name, Role: name}})
	}
	for _, r := range append(setup, grant("own", ""), &request{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 60}}, put("other", 1),
		&request{AuthEnable: &pb.AuthEnableRequest{}}) {
		w.Expect(s.Apply(r, 1, false).Err).To(Succeed())
	}
	return s
}

// quoin is the Release of a peer that does not run etcd.
const quoin = ""

type upToDate struct{}

func (upToDate) Wait(context.Context) error { return nil }

// newPeers returns peers with the IDs 1, 2 and so on, at cluster version 3.6.
func newPeers(s *apply.State, releases ...string) *Peers {
	var ids []uint64
	for i := range releases {
		ids = append(ids, uint64(i+1))
	}
	return &Peers{
		Logger: zap.NewNop(), Reads: upToDate{}, Dialect: legacy.Dialect{Cluster: func() string { return "3.6.0" }}, Users: s.Auth,
		View:      func(read func(*apply.State) error) error { return read(s) },
		IDs:       func() []uint64 { return ids },
		RunsQuoin: func(id uint64) bool { return releases[id-1] == quoin },
		Release:   func(id uint64) string { return releases[id-1] },
	}
}
