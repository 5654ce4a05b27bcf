package longevity

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/filefault"
)

const (
	transfersPerRound = 5
	// termLength lets each leader serve some requests.
	termLength = 400 * time.Millisecond
)

// injectFaults runs the faults and the maintenance of one round, one at a time. It leaves the permanent member as the leader.
func (r *run) injectFaults(ctx context.Context) {
	r.report(ctx, "kill", r.kill(ctx))
	r.report(ctx, "repair", r.repair(ctx))
	r.report(ctx, "rotate the certificate", r.rotateCertificate(ctx))
	r.report(ctx, "change the user", r.changeUser(ctx))
	r.report(ctx, "defragment", change(ctx, r.member(r.round%roles).Defragment, &pb.DefragmentRequest{}, nil))
	role := permanent
	for range transfersPerRound {
		role = (role + 1 + r.random.IntN(roles-1)) % roles
		r.report(ctx, "transfer leadership", errors.Join(r.elect(ctx, role), sleep.For(ctx, termLength)))
	}
	r.report(ctx, "replace", r.replace(ctx))
	r.report(ctx, "transfer leadership", r.elect(ctx, permanent))
}

// elect makes a member the leader.
func (r *run) elect(ctx context.Context, role int) error {
	return retry(ctx, func(ctx context.Context) error {
		status, err := r.member(role).Status(ctx, &pb.StatusRequest{})
		if err != nil || status.Leader == status.Header.MemberId {
			return err
		}
		for _, m := range r.all() {
			if s, err := m.Status(ctx, &pb.StatusRequest{}); err != nil || s.Header.MemberId != status.Leader {
				continue
			}
			if _, err = m.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: status.Header.MemberId}); err == nil {
				r.count(&r.totals.Elections)
			}
			return err
		}
		return errors.New("there is no leader")
	})
}

// kill kills and restarts a member, which is the leader in every other round.
func (r *run) kill(ctx context.Context) error {
	if r.round%2 == 0 {
		if err := r.elect(ctx, restarted); err != nil {
			return err
		}
	}
	m := r.member(restarted)
	return errors.Join(sleep.For(ctx, termLength), exited(m.Member), m.Kill(), r.restart(ctx, m))
}

func (r *run) restart(ctx context.Context, m *member) error {
	if err := start(ctx, m); err != nil {
		return err
	}
	r.count(&r.totals.Restarts)
	_, err := m.header(ctx)
	return err
}

// repair stops a member, damages its database or its WAL, and restarts it. Only quoin repairs itself, so other servers just restart. The
// target is the newest member, because each member accepts only a few repairs a day.
func (r *run) repair(ctx context.Context) error {
	m := r.member(replaced)
	if err := errors.Join(exited(m.Member), m.Stop()); err != nil {
		return err
	}
	if m.ExitCode() > 0 {
		r.report(ctx, "stop", exited(m.Member))
	}
	if r.Server.Name != binaries.Quoin {
		return r.restart(ctx, m)
	}
	spec := filefault.Spec{Files: []filefault.File{filefault.Database, filefault.WAL}, Kinds: []filefault.Kind{filefault.FlipBit}}
	damage, err := filefault.Open(m.Dir).Inject(r.random, spec)
	if err := errors.Join(err, r.restart(ctx, m)); err != nil {
		return fmt.Errorf("%v: %w", damage, err)
	}
	metrics, _, err := r.scrape(ctx, m.Member)
	if metrics.Sum("quoin_repairs_total") > 0 { // Some damage is harmless.
		r.count(&r.totals.Repairs)
	}
	return err
}

// replace removes a running member, which may be the leader, and adds one with a new name, ID and address.
func (r *run) replace(ctx context.Context) error {
	old, admin := r.member(replaced), r.member(permanent)
	header, err := old.header(ctx)
	if err != nil {
		return err
	}
	if err := change(ctx, admin.MemberRemove, &pb.MemberRemoveRequest{ID: header.MemberId}, rpctypes.ErrGRPCMemberNotFound); err != nil {
		return err
	}
	m, err := r.newMember(ctx, replaced)
	if err != nil {
		return err
	}
	r.members[replaced].Store(m)
	if r.Server.Name != binaries.Quoin { // An etcd follower cannot forward the promotion of a client that has only a certificate.
		err = r.elect(ctx, permanent)
	}
	if err := errors.Join(err, old.close(), os.RemoveAll(old.Dir), admin.add(ctx, m)); err != nil {
		return err
	}
	r.count(&r.totals.Replacements)
	return nil
}

// add adds a member as a learner, starts it and promotes it.
func (c *client) add(ctx context.Context, m *member) error {
	request := &pb.MemberAddRequest{PeerURLs: []string{m.PeerURL}, IsLearner: true}
	if err := change(ctx, c.MemberAdd, request, rpctypes.ErrGRPCPeerURLExist); err != nil {
		return err
	}
	list, err := call(ctx, c.MemberList, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list.Members, func(listed *pb.Member) bool { return slices.Contains(listed.PeerURLs, m.PeerURL) })
	if i < 0 || len(list.Members) != roles {
		return wrong("after %s was added, the members are %v", m.PeerURL, list.Members)
	}
	launch.Join(m.Member, list.Members)
	if err := start(ctx, m); err != nil {
		return err
	}
	return change(ctx, c.MemberPromote, &pb.MemberPromoteRequest{ID: list.Members[i].ID}, rpctypes.ErrGRPCMemberNotLearner)
}
