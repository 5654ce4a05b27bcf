package member

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/leasepb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/apply"
)

// churn grants and revokes leases and changes roles until the returned function is called.
func churn(m *Member) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for id := int64(1000); ctx.Err() == nil; id++ {
			for _, r := range []*pb.InternalRaftRequest{
				{LeaseGrant: &pb.LeaseGrantRequest{ID: id, TTL: 600}}, {AuthRoleAdd: &pb.AuthRoleAddRequest{Name: "churn"}},
				{LeaseRevoke: &pb.LeaseRevokeRequest{ID: id - 3}}, {AuthRoleDelete: &pb.AuthRoleDeleteRequest{Role: "churn"}},
			} {
				_, _ = m.Proposer.Propose(ctx, r)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// rewriteRows changes the database of a stopped member as another program would, so that no checksum reveals it.
func rewriteRows(t *testing.T, cfg *config.Config, change func(schema.Writer)) {
	t.Helper()
	b, err := backend.Open(backend.Options{Path: cfg.SnapDir() + "/db"})
	noError(t, err)
	change(b)
	index, term := b.Applied()
	b.Commit(backend.Applied{Index: index, Term: term})
	noError(t, b.Close())
}

func TestStateIsComparedAtStartup(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { noError(t, cfg.Features.Set("InitialCorruptCheck=true")) }) // no repair between the steps
		c.start(t, 0, 1, 2)
		leader := c.members[c.awaitLeader(t)]
		i := (c.indexOf(leader) + 1) % 3
		w.Expect(leader.do(t, &pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "alice"}})).To(Succeed())
		w.Expect(leader.do(t, &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 7, TTL: 600}})).To(Succeed())
		w.Expect(c.members[i].ReadIndex(t.Context())).To(Succeed())
		defer churn(leader)()

		self, _ := leader.Store.Cluster().Member(c.members[i].ID)
		moved := self
		moved.PeerURLs = append([]string{"http://127.0.0.1:1"}, self.PeerURLs...)
		alarm := &pb.AlarmMember{MemberID: 99, Alarm: 9}
		harmless := func(rows schema.Writer) {
			schema.PutUser(rows, &authpb.User{Name: []byte("alice"), Password: []byte("another salt")})
			schema.PutLease(rows, &leasepb.Lease{ID: 7, TTL: 600, RemainingTTL: 300})
			schema.PutMember(rows, self)
			schema.DeleteAlarm(rows, alarm)
		}
		for n, step := range []struct {
			change func(schema.Writer)
			want   error
		}{
			{func(rows schema.Writer) {
				schema.PutUser(rows, &authpb.User{Name: []byte("alice"), Roles: []string{"root"}})
			}, errs.ErrDiffers},
			{func(rows schema.Writer) { schema.DeleteLease(rows, 7) }, errs.ErrDiffers},
			{func(rows schema.Writer) { schema.PutMember(rows, moved) }, errs.ErrDiffers},
			{func(rows schema.Writer) { schema.PutAlarm(rows, alarm) }, errs.ErrDiffers},
			{harmless, nil},
		} {
			c.stop(i)
			rewriteRows(t, c.cfgs[i], func(rows schema.Writer) { harmless(rows); step.change(rows) })
			c.start(t, i)
			if err := c.members[i].Arbiter.CompareFirst(soonCtx(t)); step.want == nil {
				w.Expect(err).NotTo(HaveOccurred())
			} else {
				w.Expect(err).To(MatchError(step.want), "step %d", n)
			}
		}
	})
}

func TestStateIsComparedPeriodically(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) {
			cfg.Storage.CorruptCheckTime, cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 10*time.Millisecond, 20, 5
		})
		c.start(t, 0, 1, 2)
		leader := c.members[c.awaitLeader(t)]
		i := (c.indexOf(leader) + 1) % 3
		defer churn(leader)()
		advance := func() {
			w.Eventually(leader.Store.Applied.Load, soon).Should(BeNumerically(">", leader.Store.Applied.Load()+100))
		}
		c.stop(i)
		advance()
		c.start(t, i)
		w.Expect(c.members[i].Arbiter.CompareFirst(soonCtx(t))).To(Succeed())
		advance()
		w.Expect(leader.alarmNames(t)).To(BeEmpty())

		m := c.members[i]
		m.Store.LockApply()
		w.Expect(m.Store.View(func(s *apply.State) error { return s.Auth.AddRole("only here") })).To(Succeed())
		m.Store.UnlockApply()
		w.Eventually(func() []string { return leader.alarmNames(t) }, soon).Should(Equal([]string{fmt.Sprintf("%x CORRUPT", m.ID)}))
		w.Eventually(m.Health.Reason, soon).WithArguments(health.Differs).Should(MatchError(errs.ErrDiffers))
	})
}

func TestHasKeysAnswersForARevision(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, m := NewWithT(t), startReady(t, singleConfig(t))
		m.put(t, "key", "value")
		w.Expect(m.do(t, &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("key")}})).To(Succeed())
		w.Expect(m.Store.HasKeys(2)).To(BeTrue())
		w.Expect(m.Store.HasKeys(3)).To(BeFalse())
	})
}
