package probe

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/sleep"
)

const (
	// revisionWait bounds the comparison of revisions, in addition to the members' latency.
	revisionWait = 500 * time.Millisecond
	// catchUpPolls is how often a member is asked again while it has not applied the index of the comparison.
	catchUpPolls = 4
	catchUpPause = 20 * time.Millisecond
)

// replica is a member that takes part in the comparisons. It does not refer to the Prober, so background goroutines may use it.
type replica struct {
	client *client.Client
	status *client.StatusResponse // of the current round
}

func (m replica) id() uint64 { return m.status.GetHeader().GetMemberId() }

// is reports whether a response comes from this member. Behind a proxy or a load balancer it may not.
func (m replica) is(h *pb.ResponseHeader) bool {
	return h.GetMemberId() == m.id() && h.GetClusterId() == m.status.GetHeader().GetClusterId()
}

// sample returns the member's current status, or nil.
func (m replica) sample(ctx context.Context) *client.StatusResponse {
	s, err := m.client.Status(ctx, "")
	if err != nil || !m.is(s.Header) {
		return nil
	}
	return s
}

// replicas returns the members that respond and are not already known to differ.
func (p *Prober) replicas(f *diagnosis.Facts) (replicas []replica) {
	for _, m := range f.Members {
		corrupt := slices.ContainsFunc(f.Alarms, func(a *pb.AlarmMember) bool { return a.Alarm == pb.AlarmType_CORRUPT && a.MemberID == m.Listed.ID })
		if m.Status == nil || m.Excluded() || corrupt || m.Conditions != nil && (*m.Conditions)["differs"] {
			continue
		}
		if c, err := p.connect(p.target(m.Endpoint)); err == nil {
			replicas = append(replicas, replica{c, m.Status})
		}
	}
	return replicas
}

// askAll calls ask for all replicas concurrently, and returns the results in the same order.
func askAll[T any](replicas []replica, ask func(i int, m replica) T) []T {
	results := make([]T, len(replicas))
	var wg sync.WaitGroup
	for i, m := range replicas {
		wg.Go(func() { results[i] = ask(i, m) })
	}
	wg.Wait()
	return results
}

// compareRevisions looks for proof that the same raft log has led members to different revisions. reader has served a
// linearizable read after the statuses of this round were taken.
//
// A status is not atomic: its revision may be ahead of its applied index, or behind it. The proof relies on the order of requests:
//
//  1. The highest revision of this round was committed before the read.
//  2. So the reader's commit index after the read covers that revision.
//  3. So a member that reports this index as applied must report at least that revision in its next response.
func (p *Prober) compareRevisions(replicas []replica, reader *client.Client, latency time.Duration) *diagnosis.RevisionConflict {
	at := slices.IndexFunc(replicas, func(m replica) bool { return m.client == reader })
	var highest int64
	for _, m := range replicas {
		highest = max(highest, m.status.GetHeader().GetRevision())
	}
	behind := func(m replica) bool { return m.status.GetHeader().GetRevision() < highest }
	if at < 0 || !slices.ContainsFunc(replicas, behind) {
		return nil
	}
	ctx, cancel := p.requestContext(min(p.timeout, revisionWait+4*latency))
	defer cancel()
	s := replicas[at].sample(ctx)
	if s == nil {
		return nil
	}
	c := &diagnosis.RevisionConflict{Index: max(s.RaftIndex, s.RaftAppliedIndex), Revisions: map[uint64]int64{}}
	revisions := askAll(replicas, func(_ int, m replica) int64 {
		if !behind(m) {
			return highest
		}
		return min(highest, m.revisionAfter(ctx, c.Index))
	})
	for i, m := range replicas {
		if revisions[i] > 0 {
			c.Revisions[m.id()] = revisions[i]
		}
	}
	if !slices.ContainsFunc(revisions, func(r int64) bool { return 0 < r && r < highest }) {
		return nil
	}
	return c
}

// revisionAfter returns a revision that the member has after it has applied index, or 0 if it does not get there soon.
func (m replica) revisionAfter(ctx context.Context, index uint64) int64 {
	for range catchUpPolls {
		s := m.sample(ctx)
		if s == nil {
			return 0
		}
		if s.RaftAppliedIndex >= index {
			if s = m.sample(ctx); s.GetRaftAppliedIndex() < index { // it failed, or has restarted
				return 0
			}
			return s.GetHeader().GetRevision()
		}
		_ = sleep.For(ctx, catchUpPause)
	}
	return 0
}
