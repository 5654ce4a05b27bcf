package member

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/api/version"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/request/redirect"
	"quoin.dev/storage/state/membership"
)

// Status is a member's local view of itself.
type Status struct {
	Leader, Term, Commit, Applied uint64
	Revision                      int64
	DBSize, DBSizeInUse, DBQuota  int64 // bytes
	Learner                       bool
	StorageVersion                string
	Downgrade                     membership.Downgrade
	Alarms                        []*pb.AlarmMember
	Unwell                        []error // see Member.Health
	PeerProblems                  []error // peers that are kept out of the cluster and need an operator
}

// Status returns the current status.
func (m *Member) Status() Status {
	unwell, _ := m.Health()
	state, db := m.store.Current()
	return Status{
		Leader:         m.node.Leader(),
		Term:           m.node.Term(),
		Commit:         m.node.Commit(),
		Applied:        m.store.Applied.Load(),
		Revision:       state.KV.Revision(),
		DBSize:         db.SizeAhead(),
		DBSizeInUse:    db.SizeInUseAhead(),
		DBQuota:        m.cfg.Storage.Quota(),
		Learner:        state.Members.IsLearner(m.id),
		StorageVersion: m.store.StorageVersion(),
		Downgrade:      state.Members.Downgrade(),
		Alarms:         state.Alarms.List(pb.AlarmType_NONE),
		Unwell:         unwell,
		PeerProblems:   m.fence.Notes(),
	}
}

// StatusDetails returns what `quoinctl status` needs beyond Status, as JSON: above all the state of the peer connections. Unless the
// caller is authenticated, it names no hosts.
func (m *Member) StatusDetails(authenticated bool) []byte {
	d := health.Details{Member: m.id, AutoDefrag: m.cfg.Storage.AutoDefrag, QuotaCompaction: m.cfg.Compaction.Mode == config.CompactionModeQuota}
	d.Setup, d.Disk = m.setup(), m.slowDisk(time.Now())
	d.Conditions = m.health.Codes()
	d.Product, d.ClusterVersion, d.HoldsVersion = version.Product, m.store.Cluster().Version(), m.versions.Holds()
	if m.auto != nil {
		d.Resize = m.auto.Blocked()
	}
	for _, id := range m.topology.Others() {
		since, err := m.transport.LastFailure(id)
		d.Links = append(d.Links, health.Link{
			Peer: id, Connected: !m.transport.ActiveSince(id).IsZero(), Stalled: m.stalled(id), Err: err, DownFor: time.Since(since),
		})
	}
	for _, p := range m.tasks.Long() {
		d.Tasks = append(d.Tasks, p.String())
	}
	if outvoted := m.repairs.Status().Unacknowledged; len(outvoted) > 0 {
		d.Outvoted = outvoted
	}
	return d.Encode(authenticated)
}

// slowDisk returns nil unless this member's disk is stalled, or is steadily slower than a quorum's.
func (m *Member) slowDisk(now time.Time) *health.SlowDisk {
	stalled, slowWrite := m.health.Stalled(), m.node.SlowWrite(now)
	if !stalled && slowWrite == 0 {
		return nil
	}
	lag := m.node.DiskLag(now)
	return &health.SlowDisk{
		Stalled: stalled, Entries: lag.Entries, Milliseconds: max(lag.Age, slowWrite, m.node.StalledFor(now), m.store.FlushOverdueFor(now)).Milliseconds(),
		Bytes: max(lag.Bytes, m.unflushedExcessBytes()), LimitBytes: m.shares.StallBytes,
		Waits: m.node.AwaitingDiskFor(now) > 0 || m.redirects.Check(redirect.CurrentData) == redirect.DiskStalled,
	}
}

// Condition describes the member's role and health in one line.
func (m *Member) Condition() string {
	s := m.Status()
	switch {
	case len(s.Unwell) > 0:
		return "not ready: " + s.Unwell[0].Error()
	case s.Leader == m.id:
		return fmt.Sprintf("leader, term %d", s.Term)
	case s.Leader != 0:
		return fmt.Sprintf("following leader %s, term %d", membership.FormatID(s.Leader), s.Term)
	}
	return "no leader"
}

// Revision returns the current revision. Error: errs.ErrStopped.
func (m *Member) Revision() (now int64, err error) { return m.store.Revision() }

// RaftStatus returns raft's own status, for diagnosis.
func (m *Member) RaftStatus() raft.Status { return m.node.Status() }
