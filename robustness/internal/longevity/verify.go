package longevity

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
)

// rest brings the cluster to the state in which it is sampled: the permanent member leads, the history covers one round, and the
// abandoned leases have expired.
func (r *run) rest(ctx context.Context) error {
	m := r.member(permanent)
	header, err := m.header(ctx)
	if err := cmp.Or(err, r.elect(ctx, permanent)); err != nil {
		return err
	}
	request := &pb.CompactionRequest{Revision: r.compactAt, Physical: true}
	r.compactAt = header.Revision
	if request.Revision > 0 {
		if err := change(ctx, m.Compact, request, rpctypes.ErrGRPCCompacted); err != nil {
			return err
		}
	}
	return retry(ctx, func(ctx context.Context) error { return r.compareLeases(ctx, m) })
}

func (r *run) expectedKeys() (kvs []*mvccpb.KeyValue) {
	for _, w := range r.writers {
		kvs = append(kvs, w.expected()...)
	}
	return kvs
}

func (r *run) compareLeases(ctx context.Context, m *member) error {
	response, err := m.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		return err
	}
	left := map[int64]bool{}
	for _, lease := range response.Leases {
		left[lease.ID] = true
	}
	for _, kv := range append(r.expectedKeys(), &mvccpb.KeyValue{Lease: permanentLease}) {
		if kv.Lease != 0 && !left[kv.Lease] {
			return wrong("%s lacks lease %d", m.Name, kv.Lease)
		}
		delete(left, kv.Lease)
	}
	if len(left) > 0 {
		return fmt.Errorf("%s has %d leases that should have expired or were revoked", m.Name, len(left))
	}
	return nil
}

// verify compares what the clients wrote with the permanent watch, and that with every member.
func (r *run) verify(ctx context.Context) error {
	var watched []*mvccpb.KeyValue
	err := retry(ctx, func(context.Context) error {
		var revision int64
		if watched, revision = r.streams.state(); revision < r.compactAt {
			return fmt.Errorf("the permanent watch is at revision %d of %d", revision, r.compactAt)
		}
		watched = slices.DeleteFunc(watched, func(kv *mvccpb.KeyValue) bool { return string(kv.Key) == probeKey })
		return compare("the permanent watch", watched, r.expectedKeys())
	})
	if err != nil {
		return err
	}
	for _, m := range r.all() {
		if err := retry(ctx, func(ctx context.Context) error { return r.compareMember(ctx, m, watched) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) compareMember(ctx context.Context, m *member, want []*mvccpb.KeyValue) error {
	keys, keysErr := m.Range(ctx, &pb.RangeRequest{Key: []byte(dataPrefix), RangeEnd: endOf(dataPrefix)})
	users, usersErr := m.UserList(ctx, &pb.AuthUserListRequest{})
	alarms, alarmsErr := m.Alarm(ctx, &pb.AlarmRequest{})
	switch err := cmp.Or(keysErr, usersErr, alarmsErr); {
	case err != nil:
		return fmt.Errorf("%s: %w", m.Name, err)
	case !slices.Equal(users.Users, []string{root, r.user.Load().name}):
		return wrong("%s has the users %v", m.Name, users.Users)
	case len(alarms.Alarms) > 0:
		return wrong("%s has the alarms %v", m.Name, alarms.Alarms)
	}
	return cmp.Or(compare(m.Name, keys.Kvs, want), r.compareLeases(ctx, m))
}
