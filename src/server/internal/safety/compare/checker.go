// Package compare detects members whose data differs from the rest of the cluster.
//
// Members that have applied the same log must agree on the hash of every revision. They compare hashes at three points: at
// startup, before serving clients; after a compaction, which leaves a hash behind; and every few
// seconds while entries are applied. The majority's hash is considered correct. Every member checks itself, so that a diverged
// member stops serving its data immediately. The leader checks all members and also raises the alarm for others.
//
// The hash covers only keys. Except after a compaction, quoin members also compare a State: users, roles, leases, members and alarms.
// A Checker compares, and an Arbiter acts on the results. README.md has the design.
package compare

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/consensus/readindex"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// Host gives the checker access to the local member and its peers.
type Host struct {
	ID      uint64
	Store   Store
	Applied interface{ Load() uint64 }
	Reads   readindex.Waiter
	Peers   Peers
	// Findings gets the results.
	Findings Findings
	Logger   *zap.Logger
}

// Store is the part of store.Store that a Checker uses.
type Store interface {
	Revision() (int64, error)
	// HashKV reads the database to hash the keys at a revision. RunningHashKV has the same result without reading it.
	HashKV(revision int64) (mvcc.HashKV, error)
	RunningHashKV(revision int64) (mvcc.HashKV, error)
	// CompactionHashes returns the hashes computed by recent compactions, oldest first.
	CompactionHashes() []mvcc.HashKV
	// HasKeys reports whether any key is known to exist at a revision.
	HasKeys(revision int64) bool
	// DigestAt returns the state at an applied raft index.
	DigestAt(index uint64) (apply.Digest, error)
}

// Peers are the members that a Checker compares. Remote implements it.
type Peers interface {
	Others() []uint64
	// Voters lists the voting members, this one included if it votes.
	Voters() []uint64
	Leader() uint64
	// RunsEtcd reports whether a peer is known to run etcd.
	RunsEtcd(member uint64) bool
	// HashKV, RunningHashKV and DigestAt call the Store of a peer. Any error means that the result is unavailable for now.
	HashKV(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error)
	RunningHashKV(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error)
	DigestAt(ctx context.Context, member, index uint64) (apply.Digest, error)
}

// Findings acts on what a Checker finds. Arbiter implements it.
type Findings interface {
	// Differs is called when this member's data differs from the majority's.
	Differs()
	// Undecided is called after each round of Initial that shows that a decision may take long. disputed means that a peer has other
	// data.
	Undecided(reason error, disputed bool)
	// Disputed reports whether that was so before the start.
	Disputed() bool
	// Alarm raises CORRUPT for a member. ID 0 means that the corrupt member is unknown.
	Alarm(ctx context.Context, member uint64) error
}

// Options say how often members are compared.
type Options struct {
	// Patience is the timeout for a peer's response. If computing the local hash took longer, that duration is used instead.
	Patience time.Duration
	// CompactionInterval is the time between attempts to compare the hash of a compaction. 0 disables these checks.
	CompactionInterval time.Duration
	// FullInterval is the time between comparisons for which the members read their whole databases. 0 disables them.
	FullInterval time.Duration
	// RunningInterval is the least time between comparisons of the running hashes and the apply.Digest. 0 disables them.
	RunningInterval time.Duration
}

// Checker compares a member with the others.
type Checker struct {
	h Host
	o Options
	// full is for the periodic comparison, running for the others.
	full, running hasher
	// onUndecided is Findings.Undecided, unless one comparison replaces it.
	onUndecided func(reason error, disputed bool)
}

// newChecker returns a checker. It starts no background work.
func newChecker(h Host, o Options) *Checker {
	return &Checker{
		h: h, o: o,
		full:        hasher{own: h.Store.HashKV, ask: h.Peers.HashKV},
		running:     hasher{own: h.Store.RunningHashKV, ask: h.Peers.RunningHashKV},
		onUndecided: h.Findings.Undecided,
	}
}

func (c *Checker) leads() bool { return c.h.Peers.Leader() == c.h.ID }

// Limits of comparisons.
const (
	// pollInterval is how often the checker polls for a new compaction. It requests the peers' hashes one poll later. By then the
	// peers have them from their own compaction and need not compute them for the request.
	pollInterval = time.Second
	// triesPerMember is how often another member is asked for the hash of one compaction.
	triesPerMember = 3
)

// Run compares until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	if c.o.RunningInterval > 0 {
		var continuous sync.WaitGroup
		defer continuous.Wait()
		continuous.Go(func() { c.runContinuous(ctx) })
	}
	look, full := new(time.Ticker), new(time.Ticker)
	if c.o.CompactionInterval > 0 {
		look = time.NewTicker(pollInterval)
		defer look.Stop()
	}
	if c.o.FullInterval > 0 {
		full = time.NewTicker(c.o.FullInterval)
		defer full.Stop()
	}
	var newest compactionCheck
	for {
		select {
		case now := <-look.C:
			c.checkCompaction(ctx, &newest, now)
		case <-full.C:
			if c.leads() {
				c.checkFull(ctx)
			}
			if c.leads() {
				c.checkState(ctx)
			}
		case <-ctx.Done():
			return
		}
	}
}

// compactionCheck is the state of the hash check for one compaction.
type compactionCheck struct {
	hashes map[uint64]mvcc.HashKV // this member's, and those of peers that cover the same rows
	due    time.Time              // of the next try; zero: none
	tries  int
}

// checkCompaction compares the hash of the newest compaction one poll after it appears. It retries a few times while responses
// are missing.
func (c *Checker) checkCompaction(ctx context.Context, newest *compactionCheck, now time.Time) {
	hashes := c.h.Store.CompactionHashes()
	if len(hashes) == 0 {
		return
	}
	own := hashes[len(hashes)-1]
	if own.HashRevision != newest.hashes[c.h.ID].HashRevision {
		*newest = compactionCheck{hashes: map[uint64]mvcc.HashKV{c.h.ID: own}, due: now}
		return
	}
	if newest.due.IsZero() || now.Before(newest.due) {
		return
	}
	others := c.h.Peers.Others()
	missing := slices.DeleteFunc(slices.Clone(others), func(id uint64) bool {
		_, known := newest.hashes[id]
		return known
	})
	got := collect(ctx, missing, c.hashAt(own.HashRevision, c.running), within[mvcc.HashKV](c.o.Patience<<newest.tries))
	for id, h := range got.values {
		if sameRows(own, h) {
			newest.hashes[id] = h
		}
	}
	newest.due = time.Time{}
	newest.tries++
	v, again := c.countKeys(newest.hashes, noLastRevision), newest.tries < triesPerMember
	if v.compared() < len(others) && again {
		newest.due = now.Add(c.o.CompactionInterval)
	}
	if len(v.diverged()) == 0 {
		c.h.Logger.Info("finished compaction hash check", zap.Int64("compact-revision", own.HashRevision), zap.Int("number-of-peers-checked", v.compared()))
		return
	}
	c.log(v, v.diverged())
	switch open := v.tied && !v.complete(); {
	case open && again: // the missing hash may form a majority
		newest.due = now.Add(min(c.o.CompactionInterval, c.o.Patience))
	case !open, c.leads(): // a follower may be the only member that cannot get it
		c.raise(ctx, v.diverged())
	}
}

// checkFull compares the hash of the whole store. Only the leader runs it. It also detects a member that is ahead of the
// committed state, and a local hash that changes between two computations.
func (c *Checker) checkFull(ctx context.Context) {
	revision, err := c.h.Store.Revision()
	if err != nil {
		return
	}
	if revision == c.lastCompaction() {
		revision = latestRevision // see nextRevision
	}
	v, err := c.compare(ctx, revision, c.full, c.o.Patience, false)
	if err == nil {
		err = c.h.Reads.Wait(ctx)
	}
	var again mvcc.HashKV
	var now int64
	if err == nil {
		again, err = c.full.own(revision)
	}
	if err == nil {
		now, err = c.h.Store.Revision()
	}
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, mvcc.ErrCompacted) {
			c.h.Logger.Warn("failed to run the periodic corruption check; retrying at the next interval", zap.Error(err))
		}
		return
	}
	wrong := v.diverged()
	if sameRows(v.localHash, again) && v.localHash.Hash != again.Hash {
		wrong = append(wrong, c.h.ID)
	}
	// The hash that a compaction has kept names the compaction before it.
	revision, compacted := v.localHash.HashRevision, max(again.CompactRevision, c.lastCompaction())
	for id, h := range v.hashes {
		if id != c.h.ID && (h.Revision > now || h.CompactRevision > compacted) {
			wrong = append(wrong, id)
		}
	}
	if len(wrong) == 0 {
		c.h.Logger.Info("finished the periodic corruption check", zap.Int64("revision", revision), zap.Int("members-compared", v.compared()))
		return
	}
	wrong = slices.Compact(slices.Sorted(slices.Values(wrong)))
	c.log(v, wrong)
	c.raise(ctx, wrong)
}

// lastCompaction returns the revision of the newest compaction that has kept its hash, or 0.
func (c *Checker) lastCompaction() int64 {
	hashes := c.h.Store.CompactionHashes()
	if len(hashes) == 0 {
		return 0
	}
	return hashes[len(hashes)-1].HashRevision
}

// raise raises the CORRUPT alarm. If this member has diverged, it first takes itself out of service, since raising the alarm may fail.
func (c *Checker) raise(ctx context.Context, diverged []uint64) {
	if slices.Contains(diverged, c.h.ID) {
		c.h.Findings.Differs()
	}
	for _, id := range diverged {
		if id != c.h.ID && id != unknownMember && !c.leads() {
			continue
		}
		if err := c.h.Findings.Alarm(ctx, id); err != nil && ctx.Err() == nil {
			c.h.Logger.Warn("failed to raise the CORRUPT alarm", zap.Error(err))
		}
	}
}
