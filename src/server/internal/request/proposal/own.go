package proposal

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// This file has the requests that a member proposes on its own behalf.

// AppendNoOp commits an entry that changes nothing. It lists the alarms, which etcd members apply too.
func (p *Proposer) AppendNoOp(ctx context.Context) error {
	_, err := p.Propose(ctx, &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_GET}})
	return err
}

// CompactAt compacts at a revision, unless a client or another member has compacted further.
func (p *Proposer) CompactAt(ctx context.Context, revision int64) error {
	_, err := p.Propose(ctx, &pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision}})
	if errors.Is(err, mvcc.ErrCompacted) {
		return nil
	}
	return err
}

// Alarms raises and clears alarms.
type Alarms struct {
	Proposer *Proposer
	Store    interface {
		View(func(*apply.State) error) error
	}
}

// Raise activates an alarm for a member, unless it is already active.
func (a Alarms) Raise(ctx context.Context, member uint64, alarm pb.AlarmType) error {
	active := false
	err := a.Store.View(func(s *apply.State) error {
		active = s.Alarms.Raised(member, alarm)
		return nil
	})
	if err != nil || active {
		return err
	}
	p := a.Proposer
	p.Logger.Warn("raising an alarm", zap.Stringer("alarm", alarm), zap.String("member-id", fmt.Sprintf("%x", member)),
		zap.Int64("quota-bytes", p.Config.Storage.Quota()), zap.String("next-step", NextStep(alarm)))
	_, err = p.Propose(ctx, &pb.InternalRaftRequest{
		Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: alarm},
	})
	return err
}

// DisarmNoSpace clears the NOSPACE alarm of a member, and reports whether it was raised.
func (a Alarms) DisarmNoSpace(ctx context.Context, member uint64) (bool, error) {
	r := &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: member, Alarm: pb.AlarmType_NOSPACE}
	response, err := Response[pb.AlarmResponse](a.Proposer.Propose(ctx, &pb.InternalRaftRequest{Alarm: r}))
	return len(response.GetAlarms()) > 0, err
}

// NextStep tells the operator what to do about an alarm.
func NextStep(alarm pb.AlarmType) string {
	switch alarm {
	case pb.AlarmType_NOSPACE:
		return "run `quoinctl reclaim`, delete keys, or raise --quota-backend-bytes on every member; " +
			"the alarm clears itself once there is free space"
	case pb.AlarmType_CORRUPT:
		return "stop the member, move its data directory aside and restart it, so that it copies the data from the leader. " +
			"With etcd members or --auto-rejoin=false, remove the member and add it again before the restart. Then run `quoinctl alarm disarm`"
	}
	return ""
}
