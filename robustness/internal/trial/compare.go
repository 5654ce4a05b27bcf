package trial

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
)

var everything = []byte{0}

func describe(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%.40q (value %08x, created %d, modified %d, version %d, lease %d)",
		kv.GetKey(), crc32.ChecksumIEEE(kv.GetValue()), kv.GetCreateRevision(), kv.GetModRevision(), kv.GetVersion(), kv.GetLease())
}

// compareAnonymous reads without a token. A lagging member may respond, but only with a revision from before authentication was enabled.
func (m *model) compareAnonymous(s *session) error {
	r, err := pb.NewKVClient(s.conn).Range(s.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything, Serializable: true})
	switch {
	case is(err, rpctypes.ErrGRPCUserEmpty):
		return nil
	case err != nil:
		return err
	case r.Header.Revision > m.protected:
		return s.wrong("it served %d keys without authentication", len(r.Kvs))
	}
	return m.expectKeys(s, r, r.Header.Revision)
}

func (m *model) expectKeys(s *session, r *pb.RangeResponse, revision int64) error {
	var got, want []string
	for _, kv := range r.Kvs {
		got = append(got, describe(kv))
	}
	keys := m.at(revision)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		want = append(want, describe(keys[key]))
	}
	return s.expect(fmt.Sprint("keys at revision ", revision), got, want)
}

// compareKeys reads linearizably.
func (m *model) compareKeys(s *session) error {
	r, err := pb.NewKVClient(s.conn).Range(s.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything})
	if err != nil {
		return err
	}
	if r.Header.Revision != m.revision {
		return s.wrong("expected revision %d, found %d", m.revision, r.Header.Revision)
	}
	return m.expectKeys(s, r, m.revision)
}

// compareHistory reads the oldest revision, and watches all later ones.
func (m *model) compareHistory(s *session) error {
	kv := pb.NewKVClient(s.conn)
	if _, err := kv.Range(s.ctx, &pb.RangeRequest{Key: everything, Revision: m.compacted - 1}); err == nil {
		return s.wrong("it served revision %d, which was compacted", m.compacted-1)
	}
	oldest, err := kv.Range(s.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything, Revision: m.compacted})
	if err != nil {
		return err
	}
	if err := m.expectKeys(s, oldest, m.compacted); err != nil {
		return err
	}
	var want []string
	for _, e := range m.events {
		if e.Kv.ModRevision > m.compacted {
			want = append(want, e.Type.String()+" "+describe(e.Kv))
		}
	}
	got, err := m.watch(s)
	if err != nil {
		return err
	}
	return s.expect("events", got, want)
}

func (m *model) watch(s *session) (events []string, err error) {
	stream, err := pb.NewWatchClient(s.conn).Watch(s.ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchCreateRequest{Key: everything, RangeEnd: everything, StartRevision: m.compacted + 1}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return nil, err
	}
	for reached := int64(0); reached < m.revision; {
		r, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if r.Canceled { // clients do not resume such a watch
			return nil, s.wrong("it canceled a watch from revision %d: %v", create.StartRevision, r)
		}
		for _, e := range r.Events {
			events, reached = append(events, e.Type.String()+" "+describe(e.Kv)), e.Kv.GetModRevision()
		}
	}
	return events, nil
}

func (m *model) compareLeases(s *session) error {
	leases := pb.NewLeaseClient(s.conn)
	list, err := leases.LeaseLeases(s.ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return err
	}
	var got, want []string
	for _, l := range list.Leases {
		r, err := leases.LeaseTimeToLive(s.ctx, &pb.LeaseTimeToLiveRequest{ID: l.ID, Keys: true})
		if err != nil {
			return err
		}
		var keys []string
		for _, key := range r.Keys {
			keys = append(keys, string(key))
		}
		got = append(got, fmt.Sprintf("lease %d of %d s with %q", l.ID, r.GrantedTTL, sorted(keys)))
	}
	attached := map[int64][]string{}
	for key, kv := range m.at(m.revision) {
		attached[kv.Lease] = append(attached[kv.Lease], key)
	}
	for id := int64(1); id <= m.leases; id++ {
		want = append(want, fmt.Sprintf("lease %d of %d s with %q", id, firstTTL+id, sorted(attached[id])))
	}
	return s.expect("leases", sorted(got), sorted(want))
}

func (m *model) compareAuth(s *session) error {
	auth := pb.NewAuthClient(s.conn)
	state, stateErr := auth.AuthStatus(s.ctx, &pb.AuthStatusRequest{})
	users, usersErr := auth.UserList(s.ctx, &pb.AuthUserListRequest{})
	roles, rolesErr := auth.RoleList(s.ctx, &pb.AuthRoleListRequest{})
	if err := cmp.Or(stateErr, usersErr, rolesErr); err != nil {
		return err
	}
	if !state.Enabled || state.AuthRevision != m.authRevision {
		return s.wrong("expected authentication to be enabled at revision %d, found %v at %d", m.authRevision, state.Enabled, state.AuthRevision)
	}
	err := cmp.Or(s.expect("users", sorted(users.Users), sorted(m.users)), s.expect("roles", sorted(roles.Roles), sorted(m.users)))
	for _, name := range m.users {
		if err == nil && name != root { // a server may report other permissions for root than it has stored
			err = compareUser(s, name)
		}
	}
	return err
}

func compareUser(s *session, name string) error {
	auth := pb.NewAuthClient(s.conn)
	user, userErr := auth.UserGet(s.ctx, &pb.AuthUserGetRequest{Name: name})
	role, roleErr := auth.RoleGet(s.ctx, &pb.AuthRoleGetRequest{Role: name})
	_, loginErr := auth.Authenticate(s.ctx, &pb.AuthenticateRequest{Name: name, Password: passwordOf(name)})
	if err := cmp.Or(userErr, roleErr, loginErr); err != nil {
		return err
	}
	lines := func(permissions ...*authpb.Permission) (all []string) {
		for _, p := range permissions {
			all = append(all, fmt.Sprintf("%v from %q to %q", p.PermType, p.Key, p.RangeEnd))
		}
		return all
	}
	return cmp.Or(s.expect("roles of "+name, user.Roles, []string{name}), s.expect("role "+name, lines(role.Perm...), lines(permissionOf(name))))
}
