package member

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/storage/state/apply"
)

// fillWithHistory rewrites one key until the alarm is raised.
func fillWithHistory(t *testing.T, m *Member) {
	t.Helper()
	w := NewWithT(t)
	w.Eventually(func() error { return m.do(t, putOf("k", 16<<10)) }, soon, time.Microsecond).Should(MatchError(apply.ErrNoSpace))
	w.Eventually(m.Store.Alarms, soon).WithArguments(pb.AlarmType_NONE).ShouldNot(BeEmpty())
}

func (m *Member) compactRevision() int64 { return m.Store.Usage().CompactRevision }

// claim is the transaction that a Kubernetes API server commits before it compacts.
func claim(version int64) *pb.InternalRaftRequest {
	key := []byte("compact_rev_key")
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: version}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: []byte("12")}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	}}
}

// etcd#9992, etcd#20115
func TestAlarmClearsItself(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		cfg.Storage.QuotaBytes = smallQuota
		m := startReady(t, cfg)
		fillWithHistory(t, m)
		w.Consistently(m.Store.Alarms, 20*time.Second).WithArguments(pb.AlarmType_NONE).ShouldNot(BeEmpty())
		w.Expect(m.compactRevision()).To(BeEquivalentTo(-1), "history is dropped only in quota mode")
		w.Expect(m.Proposer.CompactAt(t.Context(), m.Status().Revision)).To(Succeed())
		w.Eventually(m.Store.Alarms, soon).WithArguments(pb.AlarmType_NONE).Should(BeEmpty(), "after a compaction")
		w.Eventually(m.Status, soon).Should(HaveField("DBSize", BeNumerically("<", smallQuota/2)))

		for name, change := range map[string]func(){
			"the quota was raised":   func() { cfg.Storage.QuotaBytes += cfg.Storage.QuotaBytes },
			"quota mode was enabled": func() { cfg.Compaction.Mode = config.CompactionModeQuota },
		} {
			fillWithHistory(t, m)
			m.Stop()
			change()
			m = startReady(t, cfg)
			w.Eventually(m.Store.Alarms, soon).WithArguments(pb.AlarmType_NONE).Should(BeEmpty(), name)
			m.put(t, "a", "1")
			m.Stop()
			cfg.Compaction.Mode = config.CompactionModePeriodic
			m = startReady(t, cfg)
		}
	})
}

// etcd#14595
func TestKubernetesCanCompactUnderTheAlarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) { cfg.Storage.QuotaBytes = smallQuota })
		c.start(t, 0, 1, 2)
		for i := 0; c.members[0].do(t, putOf(fmt.Sprint("k", i), 64<<10)) == nil; i++ {
		}
		for _, m := range c.members {
			w.Expect(m.alarms.Raise(t.Context(), m.ID, pb.AlarmType_NOSPACE)).To(Succeed())
		}
		for i, m := range c.members {
			for _, succeeds := range []bool{true, false} {
				result, err := m.Proposer.Propose(t.Context(), claim(int64(i)))
				w.Expect(err).NotTo(HaveOccurred())
				w.Expect(result.Response.(*pb.TxnResponse).Succeeded).To(Equal(succeeds))
			}
			w.Expect(m.do(t, putOf("compact_rev_key", 1))).To(MatchError(apply.ErrNoSpace))
			w.Eventually(m.Store.Alarms, soon).WithArguments(pb.AlarmType_NONE).Should(HaveLen(3))
		}
		for _, m := range c.members {
			w.Expect(m.ReadIndex(t.Context())).To(Succeed())
			w.Expect(m.get(t, "compact_rev_key")).To(Equal("12"))
			w.Expect(m.hash(t)).To(Equal(c.members[2].hash(t)))
		}
	})
}

func TestQuotaModeNeverRejects(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const quota, valueBytes, writers = 1 << 20, 8 << 10, 6
		w := NewWithT(t)
		c := newTrio(t, func(cfg *config.Config) {
			cfg.Storage.QuotaBytes, cfg.Storage.UnsafeNoFsync, cfg.Compaction.Mode = quota, true, config.CompactionModeQuota
		})
		c.start(t, 0, 1, 2)
		var writing sync.WaitGroup
		for i := range writers {
			writing.Go(func() {
				for range 10 * quota / valueBytes / writers {
					if err := c.members[i%3].do(t, putOf(fmt.Sprint("k", rand.IntN(quota*3/10/valueBytes)), valueBytes)); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		writing.Wait()
		for _, m := range c.members {
			w.Eventually(m.Status, soon).Should(HaveField("DBSizeInUse", BeNumerically("<", quota)))
			w.Expect(m.Store.Alarms(pb.AlarmType_NONE)).To(BeEmpty())
			w.Expect(m.compactRevision()).To(BeNumerically("<", m.Status().Revision), "some history is kept")
		}
	})
}

func TestTooLargeRequestRaisesNoAlarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := singleConfig(t)
		cfg.Storage.QuotaBytes = smallQuota
		NewWithT(t).Expect(startReady(t, cfg).do(t, putOf("k", config.DefaultMaxRequestBytes))).To(MatchError(proposal.ErrRequestTooLarge))
	})
}
