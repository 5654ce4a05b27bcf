package trial

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

const (
	root = "root"
	// guardKey is compared and written by every transaction, so that a retried transaction is applied at most once.
	guardKey = "guard"
	keySpace = 1500
	// firstTTL outlasts any trial. Each lease has a different TTL.
	firstTTL = 3600
)

// model is the reference model of the data that has been written.
type model struct {
	random   *rand.Rand
	revision int64
	events   []*mvccpb.Event
	// compacted is the compacted revision, and protected the last revision before authentication was enabled.
	compacted, protected int64
	leases               int64    // their IDs count from 1
	users                []string // each has the role of the same name
	authRevision         uint64
}

func newModel(r *rand.Rand) *model { return &model{random: r, revision: 1} }

func passwordOf(user string) string { return "password of " + user }

func permissionOf(role string) *authpb.Permission {
	return &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte(role + "/"), RangeEnd: []byte(role + "0")}
}

// at returns the keys at a revision.
func (m *model) at(revision int64) map[string]*mvccpb.KeyValue {
	keys := map[string]*mvccpb.KeyValue{}
	for _, e := range m.events {
		switch {
		case e.Kv.ModRevision > revision:
		case e.Type == mvccpb.Event_DELETE:
			delete(keys, string(e.Kv.Key))
		default:
			keys[string(e.Kv.Key)] = e.Kv
		}
	}
	return keys
}

// writeRound adds leases, users, roles and keys. Their buckets sometimes outgrow the page that lists the buckets.
func (m *model) writeRound(s *session) error {
	for range []int{2, 2, 15}[m.random.IntN(3)] {
		m.leases++
		if _, err := pb.NewLeaseClient(s.conn).LeaseGrant(s.ctx, &pb.LeaseGrantRequest{ID: m.leases, TTL: firstTTL + m.leases}); err != nil {
			return err
		}
	}
	for range []int{1, 1, 6}[m.random.IntN(3)] {
		if err := m.addUser(s, fmt.Sprint("user", len(m.users))); err != nil {
			return err
		}
	}
	for range 8 {
		if err := m.nextTxn()(s); err != nil {
			return err
		}
	}
	return nil
}

func (m *model) addUser(s *session, name string) error {
	m.users = append(m.users, name)
	auth := pb.NewAuthClient(s.conn)
	return cmp.Or(
		errorOf(auth.RoleAdd(s.ctx, &pb.AuthRoleAddRequest{Name: name})),
		errorOf(auth.RoleGrantPermission(s.ctx, &pb.AuthRoleGrantPermissionRequest{Name: name, Perm: permissionOf(name)})),
		errorOf(auth.UserAdd(s.ctx, &pb.AuthUserAddRequest{Name: name, Password: passwordOf(name)})),
		errorOf(auth.UserGrantRole(s.ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name})),
	)
}

func errorOf[T any](_ T, err error) error { return err }

func (m *model) enableAuth(s *session) error {
	m.protected = m.revision
	return cmp.Or(m.addUser(s, root), errorOf(pb.NewAuthClient(s.conn).AuthEnable(s.ctx, &pb.AuthEnableRequest{})))
}

func (m *model) noteAuthRevision(s *session) error {
	r, err := pb.NewAuthClient(s.conn).AuthStatus(s.ctx, &pb.AuthStatusRequest{})
	m.authRevision = r.GetAuthRevision()
	return err
}

func (m *model) compact(s *session) error {
	m.compacted = 3 + m.random.Int64N(m.protected)
	return errorOf(pb.NewKVClient(s.conn).Compact(s.ctx, &pb.CompactionRequest{Revision: m.compacted, Physical: true}))
}

// nextTxn adds a transaction of puts and deletes to the model. The step that sends it may be repeated.
func (m *model) nextTxn() step {
	const operations = 100
	keys := m.at(m.revision)
	txn := &pb.TxnRequest{Compare: []*pb.Compare{{
		Key: []byte(guardKey), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: keys[guardKey].GetModRevision()},
	}}}
	m.revision++
	chosen := map[string]bool{guardKey: true}
	for range operations {
		chosen[fmt.Sprintf("key/%04d", m.random.IntN(keySpace))] = true
	}
	for _, key := range slices.Sorted(maps.Keys(chosen)) {
		kv, old := &mvccpb.KeyValue{Key: []byte(key), ModRevision: m.revision}, keys[key]
		if old != nil && key != guardKey && m.random.IntN(4) == 0 {
			m.events = append(m.events, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv})
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: kv.Key}}})
			continue
		}
		kv.Value, kv.CreateRevision, kv.Version = m.value(), cmp.Or(old.GetCreateRevision(), m.revision), old.GetVersion()+1
		if m.random.IntN(10) == 0 {
			kv.Lease = 1 + m.random.Int64N(m.leases)
		}
		m.events = append(m.events, &mvccpb.Event{Kv: kv})
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: kv.Key, Value: kv.Value, Lease: kv.Lease}}})
	}
	return func(s *session) error { return errorOf(pb.NewKVClient(s.conn).Txn(s.ctx, txn)) }
}

// value returns a random value, usually a short one. Some span pages, and some contain sectors of zeros, which a WAL reader may mistake for
// a torn write.
func (m *model) value() []byte {
	switch m.random.IntN(200) {
	case 0:
		return append(make([]byte, 1500), 1)
	case 1:
		return slices.Repeat(fmt.Append(nil, m.random.Uint64()), 500)
	}
	return fmt.Appendf(nil, "%0*x", 1+m.random.IntN(100), m.random.Uint64())
}
