// Package rebuild turns a full copy and increments into the database that the cluster had at a revision.
//
// It appends rows to the file under their original revisions. No server is involved, so no lease expires meanwhile and no request
// limit applies. Memory use does not grow with the number of keys.
package rebuild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/restore"
	"quoin.dev/storage/schema"
)

// A Job carries out a plan, once.
type Job struct {
	Archive *archive.Archive
	Plan    *catalog.Plan
	// Hash is the cluster's hash at the plan's revision, or nil.
	Hash *catalog.Hash
	// MaxBytesPerSecond limits the download of the full copy; 0 means no limit.
	MaxBytesPerSecond int64
	Log               *zap.Logger

	Result Result

	trial      bool // the result is discarded, so it need not be durable or fit a quota
	bumped     bool // the result's history is marked compacted
	copyFailed bool // the damage is in the full copy, not in the increments

	router        *router
	chain         []archive.Increment
	copyCompacted int64 // the compact revision of the full copy

	// What the increments have added or recorded.
	lastRevision, appendedBytes  int64
	clusterCompacted, quotaBytes int64
	checkpoints                  []checkpoint
	ttls                         map[int64]int64 // of their leases
}

// Result describes a rebuilt database.
type Result struct {
	// Time is when the revision was copied from the cluster.
	Time             time.Time
	Keys, Increments int
	// Compared means that the database has the cluster's hash at the plan's revision. Differs means that it lacks the job's Hash.
	Compared, Differs bool
	// Compacted is the revision at which the database was compacted to fit the cluster's quota, or 0.
	Compacted int64
	// Took is the duration of a verification.
	Took time.Duration
}

// pendingBytes bounds the rows that are not in the file yet.
const pendingBytes = 8 << 20

// Restore creates a member's data directory. It refuses one that is not empty, and leaves nothing behind if it fails.
func (j *Job) Restore(ctx context.Context, o restore.Options) error {
	o.Logger, j.bumped = zap.NewNop(), o.BumpRevision > 0
	member, err := restore.Plan(o)
	if err != nil {
		return err
	}
	if err := j.prepare(ctx); err != nil {
		return err
	}
	return member.Build(ctx, func(path string) (*backend.Backend, int64, error) {
		b, err := j.database(ctx, path)
		return b, j.Plan.Revision, err
	})
}

// prepare checks manifests and keys, before anything is written.
func (j *Job) prepare(ctx context.Context) (err error) {
	c := j.Plan.Copy
	if c.Unreadable != nil {
		return j.blameCopy(c.Unreadable)
	}
	if err := j.Archive.Keyring.Check(c.Keys); err != nil {
		return fmt.Errorf("full copy %s is %w", c.ID(), err)
	}
	j.Result.Time, j.quotaBytes, j.ttls = c.Time(), c.QuotaBytes, map[int64]int64{}
	j.router = &router{Job: j, manifests: map[catalog.Entry]archive.Increment{}, unusable: map[catalog.Entry]error{}}
	j.chain, err = j.router.route(ctx, c.Last)
	return err
}

// database creates the file and returns it open.
func (j *Job) database(ctx context.Context, path string) (*backend.Backend, error) {
	if err := j.download(ctx, path); err != nil {
		return nil, j.blameCopy(err)
	}
	b, err := j.open(path)
	if errors.Is(err, backend.ErrCorrupt) {
		err = j.copyDamage(err)
	}
	if err != nil {
		return nil, err
	}
	if err := j.complete(ctx, b, filepath.Dir(path)); err != nil {
		_ = b.Close() // the file is discarded
		return nil, err
	}
	if j.lastRevision <= j.Plan.Revision {
		return b, nil
	}
	if err := b.Close(); err != nil { // it remembers the deleted rows as its last revision
		return nil, err
	}
	return j.open(path)
}

func (j *Job) open(path string) (*backend.Backend, error) {
	defer human.StartProgress(j.Log, "checking pages", 0).Stop()
	return backend.Open(backend.Options{Path: path, PendingBytes: pendingBytes, FreelistArray: true, NoSync: j.trial})
}

// complete turns the full copy into the database at the plan's revision.
func (j *Job) complete(ctx context.Context, b *backend.Backend, tempDir string) error {
	if err := j.checkCopy(b); err != nil {
		return err
	}
	if err := j.router.apply(ctx, b, j.chain); err != nil {
		return err
	}
	if err := j.checkRows(ctx, b, tempDir); err != nil {
		return err
	}
	if j.lastRevision > j.Plan.Revision { // those rows were only needed for a hash
		if err := sweep(ctx, b, j.Plan.Revision+1, j.lastRevision, func(backend.Revision, bool, []byte) (bool, error) { return true, nil }); err != nil {
			return err
		}
	}
	return j.fit(ctx, b)
}

func (j *Job) download(ctx context.Context, path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	step := human.StartProgress(j.Log, "downloading the full copy", j.Plan.Copy.Bytes)
	defer step.Stop()
	w := io.MultiWriter(&vfs.WriteBehind{File: f}, step, Throttle(ctx, j.MaxBytesPerSecond))
	return errors.Join(j.Archive.Download(ctx, j.Plan.Copy, w), f.Close())
}

// checkCopy checks the revision, and what a member reads at startup besides keys.
func (j *Job) checkCopy(b *backend.Backend) error {
	revision, compacted, err := mvcc.Revisions(b)
	if j.copyCompacted = compacted; err == nil && revision != j.Plan.Copy.Last {
		err = fmt.Errorf("it is at revision %d, but its manifest has %d", revision, j.Plan.Copy.Last)
	}
	v := b.View()
	defer v.Close()
	if err := schema.CheckStorageVersion(v); err != nil {
		return err
	}
	_, usersErr := schema.Users(v)
	_, rolesErr := schema.Roles(v)
	if err = errors.Join(err, usersErr, rolesErr); err != nil {
		return j.copyDamage(err)
	}
	return nil
}

// checkRows decodes every row, compares the hash and adds missing leases.
func (j *Job) checkRows(ctx context.Context, b *backend.Backend, tempDir string) error {
	defer human.StartProgress(j.Log, "checking rows", 0).Stop()
	leases := map[int64]struct{}{}
	survey, err := mvcc.NewSurvey(ctx, b, mvcc.SurveyOptions{
		Revision: j.Plan.Revision, TempDir: tempDir, Leased: func(id int64) { leases[id] = struct{}{} },
	})
	if err != nil {
		return err
	}
	j.Result.Keys = survey.Keys
	if err := (hasher{j, b, tempDir, survey}).check(ctx); err != nil {
		return err
	}
	return j.addLeases(b, leases)
}
