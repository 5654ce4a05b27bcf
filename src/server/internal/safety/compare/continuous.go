package compare

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/mvcc"

	"quoin.dev/pkg/sleep"
)

const (
	// restFactor is the least pause after a round, as a multiple of the time that its hashes took. It keeps them below 1% of a core.
	restFactor = 150
	// etcd applies nothing while it hashes. So the pause grows with the square of such a stall, up to maxEtcdPause: one of 1,000
	// etcdStallUnit is followed by 1,000 times its length.
	etcdStallUnit, maxEtcdPause = time.Millisecond, time.Hour
	// findingPause is the least pause after a difference was reported. It lasts until a repair or an operator ends it.
	findingPause = time.Minute
)

// continuous compares the running hashes and the apply.Digest whenever entries have been applied. One goroutine owns it.
//
// It runs thousands of times as often as the other checks, and so meets every race with restarts, snapshots and compactions. Wrong data
// stays wrong, so it acts only on a difference that two rounds in a row show.
type continuous struct {
	*Checker
	// agreedAt is the raft index at which every member has last agreed.
	agreedAt uint64
	// advised are the peers whose advisory difference has been logged.
	advised map[uint64]bool
}

// position is a revision, and a raft index at which every correct member has that revision.
type position struct {
	revision int64
	index    uint64
}

// continuousRound is the result of comparing one position.
type continuousRound struct {
	keys   *comparison
	states *stateRound
	// keysCompared counts the peers whose hash was comparable, including those that are ignored.
	keysCompared int
	// rest is the pause that the round's hashes call for.
	rest time.Duration
}

func (c *Checker) runContinuous(ctx context.Context) {
	own := *c
	own.running.failureLevel = zap.DebugLevel // a peer may be down for days
	k := continuous{Checker: &own, advised: map[uint64]bool{}}
	for pause := c.o.RunningInterval; sleep.For(ctx, pause) == nil; {
		pause = c.o.RunningInterval
		if k.due() {
			pause = max(pause, k.check(ctx))
		}
	}
}

// due reports whether this member has something to compare. That is the leader's task, but etcd does not do it.
func (k *continuous) due() bool {
	responsible := k.leads() || k.h.Peers.RunsEtcd(k.h.Peers.Leader())
	return responsible && len(k.h.Peers.Others()) > 0 && k.h.Applied.Load() != k.agreedAt
}

// check compares the present position, and acts on the result. It returns the least pause before the next check.
func (k *continuous) check(ctx context.Context) (pause time.Duration) {
	at, err := k.position(ctx)
	if err != nil {
		return 0
	}
	var suspects []uint64
	wait := pollInterval // etcd does not wait until it has the revision
	for try := 1; sleep.For(ctx, wait) == nil; try++ {
		r, err := k.round(ctx, at)
		if err != nil {
			k.h.Logger.Debug("skipped a comparison with the peers", zap.Error(err))
			return pause
		}
		pause += r.rest
		diverged := r.diverged()
		if len(diverged) == 0 {
			k.noteAgreement(r)
			return pause
		}
		repeated := slices.DeleteFunc(slices.Clone(diverged), func(id uint64) bool { return !slices.Contains(suspects, id) })
		suspects = diverged
		switch {
		case try < triesPerMember && r.open():
			wait = k.o.Patience // the missing member may form a majority, and so spare the cluster an alarm
		case len(repeated) > 0:
			k.report(ctx, r, repeated)
			return max(pause, findingPause)
		case try >= triesPerMember:
			return pause
		}
	}
	return pause
}

func (k *continuous) position(ctx context.Context) (position, error) {
	revision, err := k.h.Store.Revision()
	if err == nil {
		err = k.h.Reads.Wait(ctx) // a revision is visible before its index counts as applied
	}
	return position{revision, k.h.Applied.Load()}, err
}

func (k *continuous) round(ctx context.Context, at position) (*continuousRound, error) {
	states, err := k.collectStates(ctx, at.index, k.o.Patience, false)
	if err != nil {
		return nil, err
	}
	if at.revision == k.lastCompaction() {
		at.revision = latestRevision // see nextRevision
	}
	r := &continuousRound{states: states}
	if r.keys, r.rest, err = k.timedTally(ctx, at.revision); err != nil {
		return nil, err
	}
	if r.keys.keys != nil {
		r.keysCompared = r.keys.compared()
		k.ignoreEtcdIfEmpty(r.keys)
		k.addMissingRevisions(ctx, r, at.revision)
		r.keys.ballot = count(k.h.ID, k.h.Peers.Voters(), r.keys.keys, nil)
	}
	return r, ctx.Err()
}

// timedTally is tally with the pause that must follow. A quoin peer does the same work as this member, so a slow link or a hung peer costs nothing.
// An etcd peer reads its whole file, and while one leads, each quoin member makes it do so.
func (k *continuous) timedTally(ctx context.Context, revision int64) (v *comparison, rest time.Duration, err error) {
	var own atomic.Int64
	timed := *k.Checker
	timed.running.own = func(revision int64) (mvcc.HashKV, error) {
		begun := time.Now()
		defer func() { own.Store(int64(time.Since(begun))) }()
		return k.running.own(revision)
	}
	begun, others := time.Now(), k.h.Peers.Others()
	v, err = timed.tally(ctx, revision, k.o.Patience, false)
	if !slices.ContainsFunc(others, k.h.Peers.RunsEtcd) {
		return v, restFactor * time.Duration(own.Load()), err
	}
	stall := time.Since(begun)
	rest = max(restFactor*stall, min(stall*(stall/etcdStallUnit), maxEtcdPause))
	if !k.leads() {
		rest *= time.Duration(len(others))
	}
	return v, rest, err
}

// ignoreEtcdIfEmpty drops the hashes of etcd peers if a compacted store has no key. Those then cover every row that the compaction has
// yet to delete.
func (k *continuous) ignoreEtcdIfEmpty(v *comparison) {
	if v.localHash.CompactRevision > 0 && !k.h.Store.HasKeys(v.localHash.HashRevision) {
		maps.DeleteFunc(v.keys, func(id uint64, _ keys) bool { return k.h.Peers.RunsEtcd(id) })
	}
}

// addMissingRevisions adds the peers that have applied the round's index, but lack its revision. They have skipped a write, and would
// otherwise look slow until the next one.
func (k *continuous) addMissingRevisions(ctx context.Context, r *continuousRound, revision int64) {
	silent := slices.DeleteFunc(slices.Clone(k.h.Peers.Others()), func(id uint64) bool {
		_, applied := r.states.values[id]
		_, hashed := r.keys.hashes[id]
		return !applied || hashed
	})
	latest := collect(ctx, silent, k.hashAt(latestRevision, k.running), within[mvcc.HashKV](k.o.Patience))
	for id, h := range latest.values {
		if h.Revision < revision {
			r.keys.hashes[id] = h
			r.keys.keys[id] = keys{hash: h.Hash, compacted: h.CompactRevision, behind: true}
		}
	}
}

func (k *continuous) noteAgreement(r *continuousRound) {
	others := k.h.Peers.Others()
	statesCompared := !slices.ContainsFunc(others, func(id uint64) bool {
		_, responded := r.states.values[id]
		return !responded && !r.states.keysOnly(id)
	})
	if statesCompared && r.keysCompared == len(others) {
		k.agreedAt = r.states.index
	}
	for id, theirs := range r.states.values {
		if theirs.Advisory != r.states.values[k.h.ID].Advisory && !k.advised[id] {
			k.advised[id] = true
			k.logState(r.states, id)
		}
	}
	k.h.Logger.Debug("compared the data with the peers", zap.Uint64("raft-index", r.states.index),
		zap.Int("members-compared", r.keysCompared))
}

func (k *continuous) report(ctx context.Context, r *continuousRound, diverged []uint64) {
	if wrongKeys := r.keys.diverged(); len(wrongKeys) > 0 {
		k.log(r.keys, wrongKeys)
	}
	k.logStates(r.states)
	if !r.open() || k.leads() { // a follower may be the only member that cannot reach the missing one
		k.raise(ctx, diverged)
	}
}

// diverged returns the members whose keys or apply.Digest differ from the majority's, and unknownMember for a tie.
func (r *continuousRound) diverged() []uint64 {
	all := slices.Concat(r.keys.diverged(), r.states.diverged())
	slices.Sort(all)
	return slices.Compact(all)
}

// open reports a tie that a voter which has not responded could break.
func (r *continuousRound) open() bool {
	return r.keys.tied && !r.keys.complete() || r.states.tied && !r.states.complete()
}
