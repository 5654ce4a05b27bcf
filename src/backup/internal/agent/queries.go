package agent

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/client"
)

// firstKey sorts before all other keys. As the end of a range, it means that there is none.
const firstKey = "\x00"

// Status says how far the cluster has come.
type Status struct {
	// Time is when the member was asked. Revision and RaftIndex cover every write that was acknowledged by then.
	Time      time.Time
	Revision  int64
	RaftIndex uint64
	Cluster   uint64
	Bytes     int64
	// QuotaBytes is 0 if the member does not report it, as etcd 3.5 does not.
	QuotaBytes int64
	leader     bool
}

func (m *Member) maintenance() pb.MaintenanceClient {
	return pb.NewMaintenanceClient(m.client.ActiveConnection())
}

// Status fails if the member has no quorum.
func (m *Member) Status(ctx context.Context) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	asked := time.Now()
	read, err := m.client.Get(ctx, firstKey, client.WithCountOnly())
	if err != nil {
		return Status{}, m.explain(ctx, "read", err)
	}
	s, err := m.maintenance().Status(ctx, &pb.StatusRequest{})
	if err == nil {
		err = m.checkCluster(s.Header)
	}
	if err != nil {
		return Status{}, m.explain(ctx, "status", err)
	}
	return Status{
		Time: asked, Revision: read.Header.GetRevision(), RaftIndex: max(s.RaftIndex, s.RaftAppliedIndex),
		Cluster: s.Header.GetClusterId(), Bytes: s.DbSize, QuotaBytes: max(s.DbSizeQuota, 0), leader: s.Leader == s.Header.GetMemberId(),
	}, nil
}

// Compacted reports whether a revision that the member has reached can no longer be read.
func (m *Member) Compacted(ctx context.Context, revision int64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := m.client.Get(ctx, firstKey, client.WithRev(revision), client.WithCountOnly())
	if compacted := errors.Is(err, rpctypes.ErrCompacted); compacted || err == nil {
		return compacted, nil
	}
	return false, m.explain(ctx, "read", err)
}

// CompactRevision returns the member's compact revision, but at least known and at most limit. It is a lower bound even after an
// error. The API reports it only with a hash, so this searches for it. That takes one read if it has not changed.
func (m *Member) CompactRevision(ctx context.Context, known, limit int64) (int64, error) {
	for probe := max(known, 1); probe < limit; probe = known + (limit-known)/2 {
		compacted, err := m.Compacted(ctx, probe)
		switch {
		case err != nil:
			return known, err
		case compacted:
			known = probe + 1
		case probe <= max(known, 1):
			return known, nil
		default:
			limit = probe
		}
	}
	return known, nil
}

// State summarizes users, roles and alarms. It includes leases only on request, since listing them can be expensive.
func (m *Member) State(ctx context.Context, withLeases bool) (s catalog.State, err error) {
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	auth, err := m.client.AuthStatus(bounded)
	if err != nil {
		return s, m.explain(bounded, "auth status", err)
	}
	s.AuthEnabled, s.AuthRevision = auth.Enabled, auth.AuthRevision
	alarms, err := m.alarms(ctx)
	if err != nil {
		return s, err
	}
	// A sum does not depend on the order.
	digest := func(n uint64) uint32 { return crc32.ChecksumIEEE(binary.BigEndian.AppendUint64(nil, n)) }
	for _, a := range alarms {
		s.Alarms += digest(a.MemberID + uint64(a.Alarm))
	}
	if !withLeases {
		return s, nil
	}
	ctx, stop := client.WithStallTimeout(ctx, requestTimeout)
	defer stop()
	leases, err := m.client.Leases(ctx)
	if err != nil {
		return s, m.explain(ctx, "list leases", err)
	}
	for _, l := range leases.Leases {
		s.Leases += digest(uint64(l.ID))
	}
	return s, nil
}

// alarms lists the alarms. That is a write, and waits for the member's disk. Errors include errNoWrites.
func (m *Member) alarms(ctx context.Context) ([]*client.AlarmMember, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := m.client.AlarmList(ctx)
	if err == nil {
		return r.Alarms, nil
	}
	if err = m.explain(ctx, "list alarms", err); !errors.Is(err, errRefused) {
		err = fmt.Errorf("%w; %w", err, errNoWrites)
	}
	return nil, err
}

// leaseTTL returns the TTL in seconds that a lease was granted with, or 0 if it is gone.
func (m *Member) leaseTTL(ctx context.Context, id int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := m.client.TimeToLive(ctx, client.LeaseID(id))
	if err != nil {
		return 0, m.explain(ctx, "look up a lease", err)
	}
	return r.GrantedTTL, nil
}

// A member reads its whole database for a hash, and reports no progress to the caller.
const (
	hashTimeout           = 15 * time.Minute // in addition to the time for the read
	minHashBytesPerSecond = 8 << 20
)

// Hash returns the member's hash at a revision.
func (m *Member) Hash(ctx context.Context, revision int64) (*catalog.Hash, error) {
	status, err := m.Status(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, hashTimeout+time.Duration(status.Bytes/minHashBytesPerSecond)*time.Second)
	defer cancel()
	// For the very revision that it compacted at, a member returns the hash from before the compaction. Revision 0 avoids that on a
	// cluster that has been idle since.
	requests := []int64{revision}
	if status.Revision == revision {
		requests = []int64{0, revision}
	}
	var r *pb.HashKVResponse
	for _, at := range requests {
		if r, err = m.maintenance().HashKV(ctx, &pb.HashKVRequest{Revision: at}); err != nil {
			return nil, m.explain(ctx, "hash", err)
		}
		if cmp.Or(r.HashRevision, r.Header.GetRevision()) == revision { // etcd 3.5 has no HashRevision
			break
		}
	}
	return &catalog.Hash{Revision: revision, CompactRevision: r.CompactRevision, Value: r.Hash}, nil
}
