package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/increment"
	"quoin.dev/pkg/human"
	"quoin.dev/storage/backend"
)

// A router chooses increments. It avoids those that have failed, since another process may have stored the same revisions.
type router struct {
	*Job
	manifests map[catalog.Entry]archive.Increment
	unusable  map[catalog.Entry]error
}

// route returns increments that lead from a revision to the plan's. Their manifests are readable, and their keys available.
func (r *router) route(ctx context.Context, from int64) ([]archive.Increment, error) {
	for {
		chain, reached := r.Plan.Timeline.Chain(from, r.Plan.Revision, func(e catalog.Entry) bool { return r.unusable[e] == nil })
		if reached < r.Plan.Revision {
			return nil, blameIncrements(r.obstacle(reached+1), reached)
		}
		var increments []archive.Increment
		var unread []catalog.Entry
		for _, e := range chain {
			if inc, ok := r.manifests[e]; ok {
				increments = append(increments, inc)
			} else {
				unread = append(unread, e)
			}
		}
		if len(unread) == 0 {
			return increments, nil
		}
		read, failures, err := r.Archive.Increments(ctx, r.Plan.Timeline.ID, unread)
		if err != nil {
			return nil, err
		}
		for _, inc := range read {
			r.manifests[inc.Entry] = inc
		}
		maps.Copy(r.unusable, failures)
	}
}

// obstacle returns why no increment supplies a revision. It reports damage only if all of them are damaged.
func (r *router) obstacle(revision int64) error {
	err := fmt.Errorf("no increment has revision %d", revision)
	for _, e := range r.Plan.Timeline.Holding(revision) {
		if err = r.unusable[e]; !archive.IsDamage(err) {
			break
		}
	}
	return err
}

// A replay appends increments to a database.
//
//	Plan.Copy.Last <= applied, and applied <= Plan.Revision unless a checkpoint lies beyond that
type replay struct {
	*router
	db      *backend.Backend
	step    *human.Progress
	applied int64
	digest  increment.Digest // of the rows at applied; may be unknown
}

// errUnusable means that an increment has failed before any of its rows was appended.
var errUnusable = errors.New("unusable increment")

// apply appends the increments of a route, or others in place of those that fail.
func (r *router) apply(ctx context.Context, b *backend.Backend, route []archive.Increment) (err error) {
	c := r.Plan.Copy
	p := &replay{router: r, db: b, step: human.StartProgress(r.Log, "applying increments", r.Plan.Revision-c.Last), applied: c.Last}
	defer p.step.Stop()
	if r.copyCompacted < c.Last { // otherwise some rows may be gone
		if p.digest, err = LastDigest(b, c.Last); err != nil {
			return r.copyDamage(err)
		}
	}
	for err == nil && p.applied < r.Plan.Revision {
		if err = r.Archive.Replay(ctx, route, p.add); errors.Is(err, errUnusable) && ctx.Err() == nil {
			route, err = r.route(ctx, p.applied)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		return err
	}
	for e, err := range r.unusable {
		r.Log.Warn("skipped an increment; others have its revisions", zap.String("increment", e.ID()), zap.Error(err))
	}
	return b.Flush()
}

// add appends the rows of an increment that the database lacks, if the increment continues the rows that it has.
func (p *replay) add(inc *archive.Increment, read func(increment.Visitor) error) error {
	limit := p.limit(inc)
	var joint, last increment.Digest // of p.applied and of limit, according to inc
	if inc.First > p.applied {
		joint = inc.Continuity.Follows
	}
	appended, ttls := false, map[int64]int64{}
	err := read(increment.Visitor{
		Revision: func(revision int64, received time.Time) {
			if revision == p.Plan.Revision {
				p.Result.Time = received
			}
		},
		Row: func(row increment.Row, sub int32) {
			if row.Revision == p.applied {
				joint.Add(row.Value)
			}
			if row.Revision <= p.applied || row.Revision > limit || joint.Contradicts(p.digest) {
				return
			}
			if appended = true; row.Revision == limit {
				last.Add(row.Value)
			}
			p.db.PutRevision(backend.Revision{Main: row.Revision, Sub: sub}, row.Tombstone, row.Value)
			p.db.Commit(backend.Applied{})
			p.appendedBytes += int64(len(row.Value)) + rowOverheadBytes
		},
		Lease: func(id, ttl int64) { ttls[id] = ttl },
	})
	if err == nil && !appended {
		err = &archive.DamageError{What: inc.String(), Err: fmt.Errorf("it continues another history, which differs at revision %d", p.applied)}
	}
	switch {
	case err != nil && appended:
		return blameIncrements(err, p.applied)
	case err != nil:
		p.unusable[inc.Entry] = err
		return errUnusable
	}
	maps.Copy(p.ttls, ttls)
	for _, h := range inc.Continuity.Checkpoints {
		if p.Plan.Copy.Last <= h.Revision && h.Revision <= limit {
			p.checkpoints = append(p.checkpoints, checkpoint{h, p.applied})
		}
	}
	p.applied, p.digest = limit, last
	p.Result.Increments++
	p.lastRevision, p.quotaBytes, p.clusterCompacted = limit, cmp.Or(inc.QuotaBytes, p.quotaBytes), max(p.clusterCompacted, inc.CompactRevision)
	p.step.Store(limit - p.Plan.Copy.Last)
	return p.db.Err()
}

// limit returns the last revision of an increment to append. It goes beyond the plan's if only a later hash can verify that one.
func (p *replay) limit(inc *archive.Increment) int64 {
	hashed := slices.ContainsFunc(inc.Continuity.Checkpoints, func(h catalog.Hash) bool { return h.Revision == inc.Last })
	if hashed && !p.canCompare(p.Hash) {
		return inc.Last
	}
	return min(inc.Last, p.Plan.Revision)
}

// LastDigest returns the digest of a database's last revision.
func LastDigest(b *backend.Backend, revision int64) (d increment.Digest, err error) {
	v := b.View()
	defer v.Close()
	err = v.Scan(backend.Key, firstRowOf(revision), nil, func(_, value []byte) error {
		if len(value) > 0 { // a watch does not show the empty row of a revision bump
			d.Add(value)
		}
		return nil
	})
	return d, err
}

func firstRowOf(revision int64) []byte {
	return backend.AppendRevisionKey(nil, backend.Revision{Main: revision}, false)
}
