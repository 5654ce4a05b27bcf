package rebuild

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/storage/restore"
)

// Verify restores into a directory below tempDir and removes it again. It reports damage in the Verification. An error means that
// it reached no verdict.
func (j *Job) Verify(ctx context.Context, tempDir string) (catalog.Verification, error) {
	const peer = "http://localhost:2380"
	j.trial = true
	began := time.Now()
	err := WithWorkDir(tempDir, func(dir string) error {
		return j.Restore(ctx, restore.Options{Name: "trial", DataDir: dir, PeerURLs: []string{peer}, InitialCluster: "trial=" + peer})
	})
	j.Result.Took = time.Since(began)
	c := j.Plan.Copy
	v := catalog.Verification{Entry: c.NextVerification(time.Now(), j.Plan.Revision), Copy: c.ID(), Compared: j.Result.Compared && err == nil}
	if errors.Is(err, syscall.ENOSPC) {
		return v, fmt.Errorf("%w: set --temp-dir to a directory with enough free space for the database", err)
	}
	if !archive.IsDamage(err) {
		return v, err
	}
	if v.Error = err.Error(); j.copyFailed {
		v.Last = c.Last
	}
	return v, j.checkNotExpired(ctx)
}

// ErrExpired means that another process has deleted part of a plan, as its retention allows.
var ErrExpired = errors.New("the copy expired and was deleted during verification")

func (j *Job) checkNotExpired(ctx context.Context) error {
	cat, err := j.Archive.Load(ctx)
	if err != nil {
		return err
	}
	p := j.Plan
	if !cat.Holds(catalog.Batch{Timeline: p.Timeline.ID, Copies: []*catalog.Copy{p.Copy}, Increments: p.Increments}) {
		return ErrExpired
	}
	return nil
}
