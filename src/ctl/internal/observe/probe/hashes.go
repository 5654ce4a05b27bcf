package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/sleep"
)

// MaxHashBytes is the largest database, by its size in use, that is hashed without ForceHash. A hash reads the whole store, and an
// etcd member cannot commit its backend meanwhile.
const MaxHashBytes = 100_000_000

const (
	// hashWait bounds all attempts of one comparison, unless ForceHash is set.
	hashWait = 3 * time.Second
	// hashAttempts bounds the attempts. One is repeated if a compaction interferes, and to confirm a difference.
	hashAttempts = 3
	// hashPause lets all members apply a compaction before the next attempt.
	hashPause = 100 * time.Millisecond
	// Warm rounds hash again after hashInterval if all members agreed, and after rehashInterval otherwise.
	hashInterval   = 5 * time.Minute
	rehashInterval = 30 * time.Second
)

// hashes holds the result of one comparison, by member ID.
type hashes map[uint64]diagnosis.Hash

// hashState keeps the latest comparison between rounds.
type hashState struct {
	latest  hashes
	started time.Time
	running chan hashes // nil unless a comparison is in progress
}

// compareHashes sets the Hash of each replica in f. A cold round waits for a new comparison. Warm rounds use the latest one, and
// refresh it in the background.
func (p *Prober) compareHashes(f *diagnosis.Facts, replicas []replica) {
	replicas = slices.DeleteFunc(slices.Clone(replicas), func(m replica) bool { return m.status.IsLearner }) // they reject HashKV
	h := &p.hashes
	if !p.warm {
		*h = hashState{}
	}
	// A member that was away may have been repaired or restored.
	maps.DeleteFunc(h.latest, func(id uint64, _ diagnosis.Hash) bool {
		return !slices.ContainsFunc(replicas, func(m replica) bool { return m.id() == id })
	})
	if len(replicas) < 2 {
		return
	}
	if h.running == nil && h.due(replicas) {
		p.startHashing(replicas)
	}
	if h.running != nil && (!p.warm || len(h.running) > 0) {
		h.latest, h.running = <-h.running, nil
	}
	for i := range f.Members {
		m := &f.Members[i]
		if slices.ContainsFunc(replicas, func(r replica) bool { return r.id() == m.Listed.ID }) {
			m.Hash = new(cmp.Or(h.latest[m.Listed.ID], diagnosis.Hash{Trouble: "not hashed yet"}))
		}
	}
}

func (h *hashState) due(replicas []replica) bool {
	if len(h.latest) == len(replicas) && h.latest.comparable() && !h.latest.differ() {
		return time.Since(h.started) >= hashInterval
	}
	return time.Since(h.started) >= rehashInterval
}

func (p *Prober) startHashing(replicas []replica) {
	result := make(chan hashes, 1)
	p.hashes.running, p.hashes.started = result, time.Now()
	timeout := p.timeout
	if !p.ForceHash {
		timeout = min(timeout, hashWait)
		if slices.ContainsFunc(replicas, func(m replica) bool { return cmp.Or(m.status.DbSizeInUse, m.status.DbSize) > MaxHashBytes }) {
			result <- failAll(replicas, fmt.Sprintf("the database is larger than %s; run status with --force-hash", human.Bytes(MaxHashBytes)))
			return
		}
	}
	ctx, cancel := p.requestContext(timeout)
	p.running.Go(func() {
		defer cancel()
		result <- hashReplicas(ctx, replicas)
	})
}

func failAll(replicas []replica, trouble string) hashes {
	all := hashes{}
	for _, m := range replicas {
		all[m.id()] = diagnosis.Hash{Trouble: trouble}
	}
	return all
}

// hashReplicas hashes all replicas at a common revision. It returns a difference only if two attempts have found one, because the hash
// of an etcd member can depend on how far its compaction has come.
func hashReplicas(ctx context.Context, replicas []replica) hashes {
	revision := commonRevision(replicas)
	result, retry := hashAt(ctx, replicas, revision)
	suspected := result.differ()
	for attempt := 1; attempt < hashAttempts && (retry || suspected) && ctx.Err() == nil; attempt++ {
		_ = sleep.For(ctx, hashPause)
		replicas = askAll(replicas, func(_ int, m replica) replica { return replica{m.client, cmp.Or(m.sample(ctx), m.status)} })
		previous := revision
		revision = commonRevision(replicas)
		at := revision
		if retry && revision == previous {
			// The cluster may be idle and compacted at its current revision. Asked for that revision, members fail or return a hash
			// from before the compaction, depending on when they started. Revision 0 avoids that.
			at = 0
		}
		result, retry = hashAt(ctx, replicas, at)
		if result.differ() && suspected {
			return result
		}
		if result.differ() || result.comparable() {
			suspected = result.differ()
		}
	}
	if suspected {
		return failAll(replicas, "the hashes differed once and could not be compared again; run status with --force-hash")
	}
	return result
}

// commonRevision returns the highest revision that all replicas have.
func commonRevision(replicas []replica) int64 {
	revision := replicas[0].status.GetHeader().GetRevision()
	for _, m := range replicas {
		revision = min(revision, m.status.GetHeader().GetRevision())
	}
	return revision
}

// hashAt requests each replica's hash. retry means that a compaction or a write has kept some from being comparable.
func hashAt(ctx context.Context, replicas []replica, revision int64) (result hashes, retry bool) {
	list := make([]diagnosis.Hash, len(replicas))
	errs := askAll(replicas, func(i int, m replica) (err error) {
		list[i], err = m.hash(ctx, revision)
		return err
	})
	result, succeeded := hashes{}, hashes{}
	for i, m := range replicas {
		if errs[i] != nil {
			result[m.id()] = diagnosis.Hash{Trouble: explainTransport(errs[i])}
			retry = retry || errors.Is(errs[i], rpctypes.ErrCompacted)
			continue
		}
		result[m.id()], succeeded[m.id()] = list[i], list[i]
	}
	return result, retry || !succeeded.comparable()
}

func (m replica) hash(ctx context.Context, revision int64) (diagnosis.Hash, error) {
	r, err := m.client.HashKV(ctx, "", revision)
	if err != nil {
		return diagnosis.Hash{}, err
	}
	if !m.is(r.Header) {
		return diagnosis.Hash{}, errors.New("another member responded")
	}
	// etcd 3.5 does not set HashRevision.
	return diagnosis.Hash{Revision: cmp.Or(r.HashRevision, revision, r.Header.GetRevision()), CompactRevision: r.CompactRevision, Value: r.Hash}, nil
}

// comparable reports whether every hash can be compared with every other one.
func (all hashes) comparable() bool {
	return !all.anyPair(func(a, b diagnosis.Hash) bool { return !a.Comparable(b) })
}

func (all hashes) differ() bool {
	return all.anyPair(func(a, b diagnosis.Hash) bool { return a.Comparable(b) && a.Value != b.Value })
}

func (all hashes) anyPair(match func(a, b diagnosis.Hash) bool) bool {
	for _, a := range all {
		for _, b := range all {
			if match(a, b) {
				return true
			}
		}
	}
	return false
}
