package rebuild

import (
	"context"

	"go.uber.org/zap"

	"quoin.dev/pkg/human"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
)

// rowOverheadBytes is what a row takes in a page besides its value.
const rowOverheadBytes = 34

// fit keeps the database within the cluster's quota. Increments hold every revision, including those that the cluster has compacted.
//
// All members must get the same compact revision, so no choice depends on how the appended rows happen to lie in pages.
func (j *Job) fit(ctx context.Context, b *backend.Backend) error {
	worstBytes := j.Plan.Copy.Bytes + 2*j.appendedBytes // if the pages are half full
	if j.trial || worstBytes <= j.quotaBytes/2 || j.appendedBytes == 0 && !j.nearQuota(j.Plan.Copy.Bytes) {
		return nil
	}
	defer human.StartProgress(j.Log, "compacting the database", 0).Stop()
	target := j.Plan.Revision
	if j.bumped { // the restore marks all revisions compacted
		_, err := j.shrink(ctx, b, target+1)
		return err
	}
	packed, err := j.compact(ctx, b, min(j.clusterCompacted, target))
	// The cluster may have been lost before its last compaction was seen.
	if err == nil && packed && j.appendedBytes > 0 && 0 < j.quotaBytes && j.quotaBytes <= b.Size() {
		_, err = j.compact(ctx, b, target)
	}
	return err
}

func (j *Job) nearQuota(sizeBytes int64) bool {
	return 0 < j.quotaBytes && j.quotaBytes/4*3 < sizeBytes
}

// compact is like shrink, and also marks the revision compacted.
func (j *Job) compact(ctx context.Context, b *backend.Backend, revision int64) (packed bool, err error) {
	if revision <= max(j.copyCompacted, j.Result.Compacted, 1) {
		return j.shrink(ctx, b, 0)
	}
	j.Result.Compacted = revision
	schema.PutScheduledCompaction(b, revision) // the member finds nothing left to delete, and marks it finished
	b.Commit(backend.Applied{})
	return j.shrink(ctx, b, revision)
}

// shrink deletes the rows that a compaction at revision deletes. It defragments the file if that is worthwhile or the quota is near.
func (j *Job) shrink(ctx context.Context, b *backend.Backend, revision int64) (packed bool, err error) {
	freedBytes, err := deleteSuperseded(ctx, b, revision, maxTrackedKeys)
	if err != nil {
		return false, err
	}
	if !j.nearQuota(b.Size()) && freedBytes < b.Size()/8 {
		return false, nil
	}
	if _, _, err = b.Defragment(ctx); err != nil && ctx.Err() == nil {
		j.Log.Warn("failed to defragment the restored database", zap.Error(err)) // most likely for lack of space; it is still valid
		return false, b.Err()
	}
	return true, err
}
