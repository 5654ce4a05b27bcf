package rebuild

import (
	"fmt"
	"slices"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/objstore"
	"quoin.dev/pkg/damage"
)

func (j *Job) copyDamage(err error) error {
	if e := damage.As(err); e != nil {
		err = e.Err // its path is temporary, and its advice is for a member
	}
	return j.blameCopy(&archive.DamageError{What: "full copy " + j.Plan.Copy.Object, Err: err})
}

// concernsObject reports whether other objects of the archive may still be usable after err.
func concernsObject(err error) bool { return archive.IsDamage(err) || objstore.Refused(err) }

// blameCopy notes damage of the full copy, and names an older one to use instead. Errors that concern no object pass unchanged.
func (j *Job) blameCopy(err error) error {
	if !concernsObject(err) {
		return err
	}
	j.copyFailed = true
	t := j.Plan.Timeline
	older := t.Copies[:slices.Index(t.Copies, j.Plan.Copy)]
	other := t.Newest(func(c *catalog.Copy) bool { return !c.Damaged() && slices.Contains(older, c) })
	if other == nil {
		return fmt.Errorf("%w; its timeline has no older copy to use instead", err)
	}
	return fmt.Errorf("%w; --copy %s --revision %d selects an older copy", err, other.ID(), min(t.Reach(other).Last, j.Plan.Revision))
}

// blameIncrements adds to the error of an increment which revision is not affected. Other errors pass unchanged.
func blameIncrements(err error, intact int64) error {
	if !concernsObject(err) {
		return err
	}
	return fmt.Errorf("%w; --revision %d selects a state before it", err, intact)
}

func (j *Job) mismatch(hash uint32) error {
	err := fmt.Errorf("the hash at revision %d is %d, but the cluster's is %d", j.Plan.Revision, hash, j.Hash.Value)
	if j.Result.Increments == 0 {
		return j.copyDamage(err)
	}
	return blameIncrements(&archive.DamageError{What: "the history after full copy " + j.Plan.Copy.ID(), Err: err}, j.Plan.Copy.Last)
}
