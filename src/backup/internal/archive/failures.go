package archive

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"quoin.dev/backup/internal/objstore"
	"quoin.dev/pkg/sleep"
)

// maxUnexplainedFailures is how many objects may fail without a refusal before the whole store counts as unavailable.
const maxUnexplainedFailures = 2 * parallelRequests

// A tolerance tells bad objects from an outage, during one operation on many objects. It is safe for concurrent use.
type tolerance struct{ unexplained atomic.Int32 }

// allows reports whether the operation can continue with the other objects after err.
func (t *tolerance) allows(ctx context.Context, err error) bool {
	if ctx.Err() != nil || errors.Is(err, ErrNewerFormat) {
		return false
	}
	return IsDamage(err) || objstore.Refused(err) || t.unexplained.Add(1) <= maxUnexplainedFailures
}

// put stores an object under a name that only this process uses. A bucket with a retention lock refuses to replace an object, so after
// a lost response a refusal can mean that an earlier attempt has succeeded.
func (a *Archive) put(ctx context.Context, name string, content io.Reader) error {
	err := a.Store.Put(ctx, name, content)
	if objstore.Refused(err) {
		if r, getErr := a.Store.Get(ctx, name); getErr == nil {
			_ = r.Close() // objects appear whole or not at all
			return nil
		}
	}
	return err
}

// A manifest that concludes long work is retried for about two minutes.
const (
	firstManifestPause = 250 * time.Millisecond
	lastManifestPause  = 8 * time.Second
	manifestAttempts   = 20
)

// persist is like write, but outlasts a short outage.
func (a *Archive) persist(ctx context.Context, name manifestName, d document) error {
	for attempt := range manifestAttempts - 1 {
		err := a.write(ctx, name, d)
		if err == nil || objstore.Refused(err) || errors.Is(err, objstore.ErrFull) || errors.Is(err, objstore.ErrNoBucket) {
			return err
		}
		if sleep.For(ctx, min(firstManifestPause<<attempt, lastManifestPause)) != nil {
			return err
		}
	}
	return a.write(ctx, name, d)
}
