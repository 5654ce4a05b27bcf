package archive

import (
	"context"
	"time"

	"quoin.dev/backup/internal/catalog"
)

// NoteIdle records that the cluster had not passed a revision by a time.
func (a *Archive) NoteIdle(ctx context.Context, t catalog.TimelineID, revision int64, until time.Time) error {
	return a.write(ctx, manifestName{t, kindIdle, catalog.NewEntry(until, revision, revision)}, document{})
}

// DeleteIdleNotes deletes the notes of t that have expired.
func (a *Archive) DeleteIdleNotes(ctx context.Context, t *catalog.Timeline) error {
	for _, e := range t.ExpiredIdle() {
		if err := a.deleteInOrder(ctx, manifestName{t.ID, kindIdle, e}.String()); err != nil {
			return err
		}
	}
	return nil
}
