package corrupt

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/mvcc"
)

// unknownMember is the member ID in the alarm when hashes differ and none has a majority.
const unknownMember = 0

// comparison is the result of comparing the members' hashes.
type comparison struct {
	localHash  mvcc.HashKV
	peerHashes map[uint64]mvcc.HashKV
	compared   int      // other members whose hash was comparable
	diverged   []uint64 // members that differ from the majority, ascending; unknownMember if there is no majority
}

func (v *comparison) add(id uint64) {
	if !slices.Contains(v.diverged, id) {
		v.diverged = append(v.diverged, id)
		slices.Sort(v.diverged)
	}
}

// comparable reports whether two hashes cover the same rows, which depends on the compacted revision. Members older than etcd 3.6
// do not report the hash revision.
func comparable(mine, theirs mvcc.HashKV) bool {
	return mine.CompactRevision == theirs.CompactRevision && (theirs.HashRevision == 0 || mine.HashRevision == theirs.HashRevision)
}

// compareHashes compares the local hash with those of the peers that responded. Only voters form a majority, or prevent one.
func compareHashes(voters []uint64, self uint64, mine mvcc.HashKV, answers map[uint64]mvcc.HashKV) *comparison {
	hashes := map[uint64]uint32{self: mine.Hash}
	for id, h := range answers {
		if comparable(mine, h) {
			hashes[id] = h.Hash
		}
	}
	return &comparison{localHash: mine, peerHashes: answers, compared: len(hashes) - 1, diverged: dissenters(voters, hashes)}
}

// dissenters returns the members whose value differs from that of a majority of the voters, in ascending order. If voters differ and there
// is no majority, it returns unknownMember.
func dissenters[V uint32 | State](voters []uint64, values map[uint64]V) (ids []uint64) {
	votes := map[V]int{}
	for _, id := range voters {
		if value, responded := values[id]; responded {
			votes[value]++
		}
	}
	for value, n := range votes {
		if n <= len(voters)/2 {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(values)) {
			if values[id] != value {
				ids = append(ids, id)
			}
		}
		return ids
	}
	if len(votes) > 1 {
		return []uint64{unknownMember}
	}
	return nil
}

// stopCondition reports whether a comparison can stop waiting for more responses.
type stopCondition func(*comparison) bool

func untilAllAnswered(*comparison) bool { return false }

// A hasher is one way to get the members' hashes.
type hasher struct {
	own func(revision int64) (mvcc.HashKV, error)
	ask func(ctx context.Context, member uint64, revision int64) (mvcc.HashKV, error)
}

// compare requests the hash at revision from all peers while it computes the local one.
func (c *Checker) compare(ctx context.Context, revision int64, with hasher, patience time.Duration, done stopCondition) (*comparison, error) {
	others := c.h.Others()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	begun := time.Now()
	answers := c.requestHashes(ctx, with, others, revision)
	mine, err := inContext(ctx, func() (mvcc.HashKV, error) { return with.own(revision) })
	if err != nil {
		return nil, err
	}
	late := time.AfterFunc(max(patience, time.Since(begun)), cancel)
	defer late.Stop()
	got := map[uint64]mvcc.HashKV{}
	v := compareHashes(c.voters(), c.h.ID, mine, got)
	for range others {
		if done(v) {
			break
		}
		if a := <-answers; a.err == nil {
			got[a.id] = a.hash
			v = compareHashes(c.voters(), c.h.ID, mine, got)
		}
	}
	return v, nil
}

// collectHashes requests the hash at revision from members and calls take for each successful response.
func (c *Checker) collectHashes(ctx context.Context, members []uint64, revision int64, timeout time.Duration, take func(uint64, mvcc.HashKV)) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := c.requestHashes(ctx, c.running, members, revision)
	for range members {
		if a := <-answers; a.err == nil {
			take(a.id, a.hash)
		}
	}
}

type hashResponse struct {
	id   uint64
	hash mvcc.HashKV
	err  error
}

// requestHashes queries members concurrently. The channel delivers one response or error each, at the latest when ctx is done.
func (c *Checker) requestHashes(ctx context.Context, with hasher, members []uint64, revision int64) <-chan hashResponse {
	answers := make(chan hashResponse, len(members))
	for _, id := range members {
		go func() {
			h, err := with.ask(ctx, id, revision)
			if err != nil {
				c.h.Logger.Info("failed to get the hash of a peer; skipping it in the corruption check",
					zap.String("member-id", fmt.Sprintf("%x", id)), zap.Error(err))
			}
			if revision == latestRevision && h.HashRevision == 0 {
				h.HashRevision = h.Revision // see comparable
			}
			answers <- hashResponse{id, h, err}
		}()
	}
	return answers
}

// inContext runs f but returns early if ctx is done. f then keeps running, and its result is discarded.
func inContext(ctx context.Context, f func() (mvcc.HashKV, error)) (mvcc.HashKV, error) {
	done := make(chan hashResponse, 1)
	go func() {
		h, err := f()
		done <- hashResponse{hash: h, err: err}
	}()
	select {
	case a := <-done:
		return a.hash, a.err
	case <-ctx.Done():
		return mvcc.HashKV{}, ctx.Err()
	}
}

// log logs the diverged members and all hashes.
func (c *Checker) log(v *comparison, revision int64) {
	hashes := []string{fmt.Sprintf("%x (local): %d", c.h.ID, v.localHash.Hash)}
	for id, h := range v.peerHashes {
		hashes = append(hashes, fmt.Sprintf("%x: %d", id, h.Hash))
	}
	var wrong []string
	for _, id := range v.diverged {
		wrong = append(wrong, fmt.Sprintf("%x", id))
	}
	c.h.Logger.Error("found data inconsistency with peers", zap.Int64("revision", revision), zap.Int64("compact-revision", v.localHash.CompactRevision),
		zap.Strings("hashes", hashes), zap.Strings("different-members", wrong))
}
