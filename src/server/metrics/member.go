package metrics

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"quoin.dev/pkg/meter"

	"quoin.dev/server/audit"
	"quoin.dev/server/internal/limits/connlimit"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/membership"
)

// collectTimeout bounds how long a scrape waits for the raft core.
const collectTimeout = 250 * time.Millisecond

var (
	memberFamilies catalog

	hasLeader     = memberFamilies.gauge("etcd_server_has_leader", "1 if this member has a leader, otherwise 0.")
	isLeader      = memberFamilies.gauge("etcd_server_is_leader", "1 if this member is the leader, otherwise 0.")
	isLearner     = memberFamilies.gauge("etcd_server_is_learner", "1 if this member is a learner, otherwise 0.")
	leaderChanges = memberFamilies.counter("etcd_server_leader_changes_seen_total", "Total number of leader changes that this member has seen.")
	lateTicks     = memberFamilies.counter("etcd_server_heartbeat_send_failures_total",
		"Total number of heartbeats that the leader sent at least one interval late, and of its WAL writes that took "+
			"two intervals. In etcd, such a write delays a heartbeat.")

	committed = memberFamilies.gauge("etcd_server_proposals_committed_total", "Index of the last committed raft log entry.")
	applied   = memberFamilies.gauge("etcd_server_proposals_applied_total", "Index of the last applied raft log entry.")
	pending   = memberFamilies.gauge("etcd_server_proposals_pending", "Number of proposals that are not yet applied.")
	failed    = memberFamilies.counter("etcd_server_proposals_failed_total", "Total number of proposals that timed out.")

	requestTook = memberFamilies.histogram("etcd_server_request_duration_seconds",
		"Request latency, including consensus. The label success is true if the request got a result, even an error.", "type", "success")
	applyTook = memberFamilies.histogram("etcd_server_apply_duration_seconds",
		"Time to apply a raft log entry in memory. The database is written later.", "version", "op", "success")
	rangeTook   = memberFamilies.histogram("etcd_server_range_duration_seconds", "Range latency, excluding the wait for the read index.", "success")
	slowApplies = memberFamilies.counter("etcd_server_slow_apply_total", "Total number of raft log entries that took longer than --warning-apply-duration to apply, "+
		"and of WAL writes that took two heartbeat intervals.")
	slowReads   = memberFamilies.counter("etcd_server_slow_read_indexes_total", "Total number of read index requests that had to be retried.")
	failedReads = memberFamilies.counter("etcd_server_read_indexes_failed_total", "Total number of read index requests that timed out. Concurrent linearizable reads share one request.")

	promotions       = memberFamilies.counter("etcd_server_learner_promote_successes", "Total number of learners that this member promoted as the leader.")
	failedPromotions = memberFamilies.counter("etcd_server_learner_promote_failures", "Total number of promotions that this member rejected as the leader, by reason.", "Reason")

	clusterVersion = memberFamilies.gauge("etcd_cluster_version", "Always 1. The label is the cluster version.", "cluster_version")
	authRevision   = memberFamilies.gauge("etcd_debugging_auth_revision", "Current revision of users and roles.")
	alarms         = memberFamilies.gauge("etcd_debugging_server_alarms", "1 for each active alarm, labeled with the member that raised it.", "server_id", "alarm_type")
	quota          = memberFamilies.gauge("etcd_server_quota_backend_bytes", "Database quota in bytes, or 0 if it is disabled.")
	installing     = memberFamilies.gauge("etcd_server_snapshot_apply_in_progress_total", "1 while a received snapshot is being applied, otherwise 0.")

	memberReads   = memberFamilies.counter("etcd_debugging_store_reads_total", "Total number of member list reads for snapshots, which etcd counts as v2 store reads.", "action")
	memberWrites  = memberFamilies.counter("etcd_debugging_store_writes_total", "Total number of member list changes, which etcd counts as v2 store writes.", "action")
	refusedWrites = memberFamilies.counter("etcd_debugging_store_writes_failed_total", "Total number of member list changes that were rejected when they were applied.", "action")
)

// memberCollector collects the counters and sizes of a member and its components.
type memberCollector struct {
	m           *member.Member
	audits      *audit.Log
	connections func() []connlimit.Stats // may be nil
}

// Describe implements prometheus.Collector.
func (*memberCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range []*catalog{&memberFamilies, &storageFamilies, &networkFamilies, &quoinFamilies} {
		c.describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (c *memberCollector) Collect(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	o, f, m := emitter(ch), c.m.Figures(ctx), c.m.Meter
	o.raft(c.m.ID, &f, m)
	o.requests(m)
	o.storage(m)
	o.watches(&f, m)
	o.network(c.m.ID, m)
	o.quoin(&f, m)
	o.memory(&f, c.m.Budget.Stats())
	if c.connections != nil {
		o.connections(c.connections())
	}
	o.count(auditLines, c.audits.Lines())
	o.count(auditLost, c.audits.Lost())
	if f.State != nil {
		o.members(c.m.ID, f.State)
		o.storeState(f.State)
		o.quoinState(f.State)
	}
}

// raft emits the leadership and raft log metrics.
func (o emitter) raft(id uint64, f *member.Figures, m *member.Meter) {
	o.boolean(hasLeader, f.Leader != 0)
	o.boolean(isLeader, f.Leader == id)
	o.count(leaderChanges, m.Node.LeaderChanges.Load())
	o.count(lateTicks, m.Node.LateTicks.Load())
	o.count(committed, f.Commit)
	o.count(applied, f.Applied)
	o.put(pending, float64(f.InFlight))
	o.put(quota, float64(f.DBQuota))
	o.boolean(installing, f.Installing)
}

// requests emits request latencies and outcomes.
func (o emitter) requests(m *member.Meter) {
	m.Requests.Each(func(kind string, ok bool, s meter.Snapshot) { o.snapshot(requestTook, s, kind, success[ok]) })
	m.Applies.Each(func(kind string, ok bool, s meter.Snapshot) { o.snapshot(applyTook, s, "v3", kind, success[ok]) })
	m.Reads.Each(func(_ string, ok bool, s meter.Snapshot) { o.snapshot(rangeTook, s, success[ok]) })
	o.count(failed, m.ProposalsFailed.Load())
	o.count(slowApplies, m.SlowApplies.Load()+m.Node.SlowWrites.Load())
	o.count(slowReads, m.SlowReadIndexes.Load())
	o.count(failedReads, m.FailedReads.Load())
	o.count(promotions, m.Promotions.Load())
	m.FailedPromotions.Each(func(reason string, n uint64) { o.count(failedPromotions, n, reason) })
	o.count(memberReads, m.MemberReads.Load(), "get")
	m.MemberWrites.Each(func(action string, n uint64) { o.count(memberWrites, n, action) })
	m.RefusedWrites.Each(func(action string, n uint64) { o.count(refusedWrites, n, action) })
}

var success = map[bool]string{true: "true", false: "false"}

// members emits the membership, cluster version, auth revision and alarms.
func (o emitter) members(id uint64, s *member.StateFigures) {
	if s.ClusterVersion != "" {
		o.put(clusterVersion, 1, minorOf(s.ClusterVersion))
	}
	o.count(authRevision, s.AuthRevision)
	learner := false
	for _, one := range s.Members {
		learner = learner || one.ID == id && one.IsLearner
		o.put(knownPeers, 1, membership.FormatID(id), membership.FormatID(one.ID))
	}
	o.boolean(isLearner, learner)
	for member, raised := range s.Alarms {
		for _, alarm := range raised {
			o.put(alarms, 1, membership.FormatID(member), alarm)
		}
	}
}

// minorOf shortens 3.7.0 to 3.7.
func minorOf(version string) string {
	if parts := strings.Split(version, "."); len(parts) > 2 {
		return parts[0] + "." + parts[1]
	}
	return version
}
