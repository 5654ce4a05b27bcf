package apptest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/relay"
)

// This file has the faults that concern writes and their history.

// labKey is the only key that the lab creates.
const labKey = "~quoin-lab"

func (f *injection) compactWatches(ctx context.Context) error {
	if !await(ctx, f.timeout, func() bool { return f.net.Traffic(relay.All).Watches > 0 }) {
		return unmet("no client has a watch")
	}
	f.begin("disconnecting the watchers", f.affected)
	f.net.Set(relay.Rules{HoldWatches: true})
	f.rewriteWatched(ctx, f.members[0])
	f.undo = f.compact // so that the watchers also miss what was written meanwhile
	return f.compact(ctx)
}

// compact discards all history. It first adds two revisions, because a watch can still resume at the compacted one. No watch is
// connected that could see them.
func (f *injection) compact(ctx context.Context) error {
	m, key := f.members[0], []byte(labKey)
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return retry(ctx, "compact", func(context.Context) error { // On a busy machine, these six calls outlast the timeout of an attempt.
		if _, err := m.Put(ctx, &pb.PutRequest{Key: key}); err != nil {
			return err
		}
		deleted, err := m.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key})
		if err != nil {
			return err
		}
		revision := deleted.Header.Revision
		await(ctx, callTimeout, func() bool { return f.checker.Revision() >= revision }) // The checker needs the history.
		if _, err := m.Compact(ctx, &pb.CompactionRequest{Revision: revision}); err != nil {
			return err
		}
		for _, m := range f.members {
			if _, err := m.Range(ctx, &pb.RangeRequest{Key: key, Revision: revision - 1}); !errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
				return fmt.Errorf("a read of revision %d from %s returned %v", revision-1, m.Name, err)
			}
		}
		f.prove("all members have compacted to revision %d", revision)
		return nil
	})
}

func (f *injection) raiseNoSpace(ctx context.Context) error {
	m, before := f.ordered()[0], f.net.Traffic(relay.All).NoSpace
	f.begin("raising a NOSPACE alarm for "+m.Name, func() string { return reached(count(f.net.Traffic(relay.All).NoSpace-before, "write")) }, m)
	alarm := func(ctx context.Context, action pb.AlarmRequest_AlarmAction) error {
		return retry(ctx, "change the alarm", func(ctx context.Context) error {
			_, err := m.Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: m.id, Alarm: pb.AlarmType_NOSPACE})
			return err
		})
	}
	if err := alarm(ctx, pb.AlarmRequest_ACTIVATE); err != nil {
		return err
	}
	// quoin clears the alarm after some seconds, since it has free space. A request in flight is not canceled, or it could commit after the
	// one that disarms.
	raised, stop := context.WithCancel(ctx)
	var keeper sync.WaitGroup
	keeper.Go(func() {
		for sleep.For(raised, pollInterval) == nil {
			if s, err := m.Status(raised, &pb.StatusRequest{}); err == nil && !strings.Contains(strings.Join(s.Errors, " "), "NOSPACE") {
				_ = alarm(ctx, pb.AlarmRequest_ACTIVATE) // The next round tries again.
			}
		}
	})
	f.undo = func(ctx context.Context) error {
		stop()
		keeper.Wait()
		return alarm(ctx, pb.AlarmRequest_DEACTIVATE)
	}
	return retry(ctx, "block writes", func(ctx context.Context) error {
		// Without the alarm this fails too, because the key does not exist.
		_, err := m.Put(ctx, &pb.PutRequest{Key: []byte(labKey), IgnoreValue: true})
		if !errors.Is(rpctypes.Error(err), rpctypes.ErrNoSpace) {
			return fmt.Errorf("a put returned %v", err)
		}
		f.prove("writes fail with %q", rpctypes.ErrNoSpace)
		return nil
	})
}
