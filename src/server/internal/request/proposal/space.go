package proposal

import (
	"context"
	"errors"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/space"
	"quoin.dev/storage/state/apply"
)

// A compaction claim must pass while NOSPACE is raised. But etcd and older quoin members reject every put then, and a member that
// applied it would diverge from them. So the claim is framed by entries that all versions apply alike:
//
//	disarm each NOSPACE alarm, the claim, raise each of them again
//
// The frame may be torn (see raftnode.Frame). That is safe, because all members still apply the same entries. At worst a few other
// writes pass, or the alarm stays cleared until the next write exceeds a quota and raises it.
const (
	// claimInterval is the least time between two framed claims of a member. It bounds how fast they can grow a full database.
	claimInterval = 200 * time.Millisecond
	// maxFramedAlarms bounds a frame. Members raise one alarm each, but an operator can raise any number.
	maxFramedAlarms = 64
)

// lacksSpace reports whether a request that failed with err may succeed in retryForSpace. It has had no effect in that case.
func lacksSpace(r *pb.InternalRaftRequest, err error) bool {
	return errors.Is(err, space.ErrMustWait) || errors.Is(err, apply.ErrNoSpace) && space.IsCompactionClaim(r)
}

// retryForSpace calls attempt for as long as r lacks space, within one request timeout. err is how the first attempt has failed.
func (p *Proposer) retryForSpace(
	caller context.Context, r *pb.InternalRaftRequest, err error, attempt func(context.Context, *raftnode.Frame) (apply.Result, error),
) (apply.Result, error) {
	start := time.Now()
	ctx, cancel := context.WithTimeout(caller, p.Config.RequestTimeout())
	defer cancel()
	var result apply.Result
	for retry := true; retry; {
		var frame *raftnode.Frame
		if errors.Is(err, space.ErrMustWait) {
			err = p.awaitSpace(ctx, r)
		} else {
			frame, err = p.frameClaim(ctx)
		}
		if err != nil {
			p.countRejected(err)
			break
		}
		result, err = attempt(ctx, frame)
		retry = lacksSpace(r, err)
	}
	if errors.Is(err, context.DeadlineExceeded) && caller.Err() == nil {
		err = p.TimeoutError(start)
	}
	return result, err
}

func (p *Proposer) awaitSpace(ctx context.Context, r *pb.InternalRaftRequest) error {
	if r.SizeVT() > int(p.Config.Limits.MaxRequestBytes) {
		return ErrRequestTooLarge // it must not cost any history, or raise the alarm
	}
	err := p.AwaitSpace(ctx, r)
	if errors.Is(err, space.ErrTooManyWaiting) {
		return errInFlight
	}
	return err
}

// frameClaim waits for the turn of a claim, and returns its frame. The claim has just been rejected when it was applied here, so the
// local alarms are recent.
func (p *Proposer) frameClaim(ctx context.Context) (*raftnode.Frame, error) {
	select {
	case p.claiming <- struct{}{}:
		time.AfterFunc(claimInterval, func() { <-p.claiming })
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-p.Stopper.Done():
		return nil, errs.ErrStopped
	}
	alarms := p.SpaceAlarms()
	if len(alarms) > maxFramedAlarms {
		return nil, apply.ErrNoSpace
	}
	before, err := p.alarmEntries(pb.AlarmRequest_DEACTIVATE, alarms)
	if err != nil {
		return nil, err
	}
	after, err := p.alarmEntries(pb.AlarmRequest_ACTIVATE, alarms)
	return &raftnode.Frame{Before: before, After: after}, err
}

// alarmEntries encodes one request for each alarm. Nobody waits for their results.
func (p *Proposer) alarmEntries(action pb.AlarmRequest_AlarmAction, alarms []*pb.AlarmMember) ([][]byte, error) {
	entries := make([][]byte, len(alarms))
	for i, a := range alarms {
		r := &pb.InternalRaftRequest{
			Header: &pb.RequestHeader{ID: p.IDs.Next()},
			Alarm:  &pb.AlarmRequest{Action: action, MemberID: a.MemberID, Alarm: a.Alarm},
		}
		var err error
		if entries[i], err = r.MarshalVT(); err != nil {
			return nil, err
		}
	}
	return entries, nil
}
