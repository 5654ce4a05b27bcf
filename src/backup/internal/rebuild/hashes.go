package rebuild

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// A checkpoint is a hash that an increment has recorded.
type checkpoint struct {
	catalog.Hash
	before int64 // the last revision that does not need that increment
}

// canCompare reports whether the database has the rows that a hash covers. One from before the copy's last compaction covers more.
func (j *Job) canCompare(h *catalog.Hash) bool {
	return h != nil && h.CompactRevision >= j.copyCompacted
}

// A hasher compares a database with the cluster's hashes.
type hasher struct {
	*Job
	db      *backend.Backend
	tempDir string
	survey  *mvcc.Survey // at the plan's revision
}

// check compares the job's hash, or else those of the increments.
func (h hasher) check(ctx context.Context) error {
	if !h.canCompare(h.Hash) {
		return h.checkIncrements(ctx)
	}
	hash, err := h.survey.Hash(ctx, h.Hash.CompactRevision)
	if err != nil {
		return err
	}
	if h.Result.Differs = hash != h.Hash.Value; h.Result.Differs {
		return h.mismatch(hash)
	}
	h.Result.Compared = true
	return nil
}

// checkIncrements makes sure that the increments belong to one history. A hash covers all that precedes it, so few are needed.
func (h hasher) checkIncrements(ctx context.Context) error {
	for _, i := range h.decisive() {
		if ok, err := h.holds(ctx, h.checkpoints[i]); err != nil {
			return err
		} else if !ok {
			return h.explain(ctx, i)
		}
	}
	return nil
}

// decisive returns the positions of the checkpoints to compare. Up to the plan's revision, those are the one of the last increment
// and the one with the highest revision, which are usually the same. One more may lie beyond that revision.
func (h hasher) decisive() []int {
	last, highest, beyond := -1, -1, -1
	for i, c := range h.checkpoints {
		if c.Revision > h.Plan.Revision {
			beyond = i
		} else if last = i; highest < 0 || c.Revision >= h.checkpoints[highest].Revision {
			highest = i
		}
	}
	return slices.DeleteFunc(slices.Compact([]int{highest, last, beyond}), func(i int) bool { return i < 0 })
}

func (h hasher) holds(ctx context.Context, c checkpoint) (ok bool, err error) {
	if !h.canCompare(&c.Hash) {
		// At the copy's own revision, the hash can be older than the copy. Later, the cluster must have lost a compaction.
		return c.Revision == h.Plan.Copy.Last || h.copyCompacted <= 0, nil
	}
	survey := h.survey
	if c.Revision != h.Plan.Revision {
		if survey, err = mvcc.NewSurvey(ctx, h.db, mvcc.SurveyOptions{Revision: c.Revision, TempDir: h.tempDir}); err != nil {
			return false, err
		}
	}
	hash, err := survey.Hash(ctx, c.CompactRevision)
	if ok = hash == c.Value; ok && c.Revision == h.Plan.Revision {
		h.Result.Compared = true
	}
	// Without any key, etcd's hash depends on how far a compaction has got.
	return ok || survey.Keys == 0 && c.CompactRevision > 0, err
}

// explain finds the first checkpoint that fails, given one that does.
func (h hasher) explain(ctx context.Context, failed int) (err error) {
	first := h.checkpoints[sort.Search(failed, func(i int) bool {
		ok, failure := h.holds(ctx, h.checkpoints[i])
		err = cmp.Or(err, failure)
		return !ok
	})]
	if err != nil {
		return err
	}
	return blameIncrements(&archive.DamageError{
		What: "the history after full copy " + h.Plan.Copy.ID(),
		Err:  fmt.Errorf("its hash at revision %d differs from the cluster's, which may have been rolled back", first.Revision),
	}, first.before)
}
