package compare

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/storage/mvcc"
)

// latestRevision asks each member for the hash of its current revision.
const latestRevision = 0

// noLastRevision lets no peer count as ahead.
const noLastRevision = math.MaxInt64

// comparison is what the members reported for one revision.
type comparison struct {
	localHash mvcc.HashKV
	hashes    map[uint64]mvcc.HashKV // of the members that responded, including this one
	keys      map[uint64]keys        // of those that could be compared
	ballot
}

// keys is equal on members that have the same keys.
type keys struct {
	hash      uint32
	compacted int64
	ahead     bool // it has revisions that this member will never have
	behind    bool // it lacks revisions of entries that it has applied
}

// sameRows reports whether two hashes cover the same rows, which depends on the compacted revision. Members older than etcd 3.6
// do not report the hash revision.
func sameRows(mine, theirs mvcc.HashKV) bool {
	return mine.CompactRevision == theirs.CompactRevision && (theirs.HashRevision == 0 || mine.HashRevision == theirs.HashRevision)
}

// countKeys counts the hashes of this member and of the peers that responded. A peer is ahead if its revision exceeds last.
func (c *Checker) countKeys(hashes map[uint64]mvcc.HashKV, last int64) *comparison {
	v := &comparison{localHash: hashes[c.h.ID], hashes: hashes, keys: map[uint64]keys{}}
	for id, h := range hashes {
		if ahead := id != c.h.ID && h.Revision > last; ahead || sameRows(v.localHash, h) {
			v.keys[id] = keys{hash: h.Hash, compacted: h.CompactRevision, ahead: ahead}
		}
	}
	v.ballot = count(c.h.ID, c.h.Peers.Voters(), v.keys, nil)
	return v
}

// compared is the number of peers that could be compared.
func (v *comparison) compared() int { return len(v.keys) - 1 }

// A hasher is one way to get the members' hashes.
type hasher struct {
	own func(revision int64) (mvcc.HashKV, error)
	ask func(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error)
	// failureLevel is that of the log line about a peer that gives no hash.
	failureLevel zapcore.Level
}

// compare requests the hash at revision from all peers while it computes the local one. With brief, it returns once a majority agrees
// with this member.
func (c *Checker) compare(ctx context.Context, revision int64, with hasher, patience time.Duration, brief bool) (*comparison, error) {
	begun := time.Now()
	members := append(slices.Clone(c.h.Peers.Others()), c.h.ID)
	got := collect(ctx, members, c.hashAt(revision, with), func(got responses[mvcc.HashKV]) time.Duration {
		switch _, hashed := got.values[c.h.ID]; {
		case got.errors[c.h.ID] != nil, hashed && brief && c.countKeys(got.values, noLastRevision).prevails:
			return 0
		case hashed:
			return max(patience, time.Since(begun))
		}
		return noLimit
	})
	if err := cmp.Or(ctx.Err(), got.errors[c.h.ID]); err != nil {
		return nil, err
	}
	return c.countKeys(got.values, noLastRevision), nil
}

// hashAt returns a function that gets the hash of any member at a revision.
func (c *Checker) hashAt(revision int64, with hasher) func(context.Context, uint64) (mvcc.HashKV, error) {
	return func(ctx context.Context, id uint64) (mvcc.HashKV, error) {
		if id == c.h.ID {
			return with.own(revision)
		}
		h, err := with.ask(ctx, id, revision)
		if err != nil {
			c.h.Logger.Log(with.failureLevel, "failed to get the hash of a peer; skipping it in the corruption check",
				zap.String("member-id", fmt.Sprintf("%x", id)), zap.Error(err))
		}
		if revision == latestRevision && h.HashRevision == 0 {
			h.HashRevision = h.Revision // see sameRows
		}
		return h, err
	}
}

// log logs the diverged members and all hashes.
func (c *Checker) log(v *comparison, diverged []uint64) {
	hashes := []string{fmt.Sprintf("%x (local): %d", c.h.ID, v.localHash.Hash)}
	for id, h := range v.hashes {
		if id != c.h.ID {
			hashes = append(hashes, fmt.Sprintf("%x: %d", id, h.Hash))
		}
	}
	var wrong []string
	for _, id := range diverged {
		wrong = append(wrong, fmt.Sprintf("%x", id))
	}
	c.h.Logger.Error("found data inconsistency with peers", zap.Int64("revision", v.localHash.HashRevision),
		zap.Int64("compact-revision", v.localHash.CompactRevision), zap.Strings("hashes", hashes), zap.Strings("different-members", wrong))
}
