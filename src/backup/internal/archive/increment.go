package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/increment"
)

// An Increment is an increment with its manifest.
type Increment struct {
	catalog.Entry
	catalog.Manifest
	timeline catalog.TimelineID
	stored   []byte // the object; nil while it is only in the store
}

// Seal encrypts an encoded increment and describes it. The caller may add RaftIndex and Digest.
func (a *Archive) Seal(t catalog.TimelineID, e catalog.Entry, data []byte) (*Increment, error) {
	keys := a.Keyring.Keys()
	if keys.Encrypted() {
		r, err := a.Keyring.Encrypt(bytes.NewReader(data))
		if err == nil {
			data, err = io.ReadAll(r)
		}
		if err != nil {
			return nil, err
		}
	}
	m := catalog.Manifest{Object: manifestName{t, kindIncrement, e}.object(keys), Bytes: int64(len(data)), SHA256: checksum(data), Keys: keys}
	return &Increment{e, m, t, data}, nil
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// Put stores a sealed increment. It may be repeated: it writes the same bytes, so an attempt that arrives late does no harm.
func (a *Archive) Put(ctx context.Context, inc *Increment) error {
	if err := a.Store.Put(ctx, inc.Object, bytes.NewReader(inc.stored)); err != nil {
		return err
	}
	return a.write(ctx, manifestName{inc.timeline, kindIncrement, inc.Entry}, document{Manifest: new(inc.Manifest)})
}

func (inc *Increment) describe() string {
	return fmt.Sprintf("increment %s (revisions %d to %d)", inc.Object, inc.First, inc.Last)
}

// Increments reads the manifests of increments, and checks that their keys are at hand.
func (a *Archive) Increments(ctx context.Context, t catalog.TimelineID, entries []catalog.Entry) ([]Increment, error) {
	increments := make([]Increment, len(entries))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for i, e := range entries {
		g.Go(func() error {
			d, err := a.read(ctx, manifestName{t, kindIncrement, e})
			if err != nil {
				return err
			}
			increments[i] = Increment{Entry: e, Manifest: *d.Manifest, timeline: t}
			if err := a.Keyring.Check(d.Keys); err != nil {
				return fmt.Errorf("%s is %w", increments[i].describe(), err)
			}
			return nil
		})
	}
	return increments, g.Wait()
}

// prefetchBytes bounds the increments that are downloaded ahead of their turn.
const prefetchBytes = 16 << 20

// prefetch is a download in progress.
type prefetch struct {
	Increment
	err  error
	done chan struct{}
}

func (p *prefetch) weight() int64 { return min(max(p.Bytes, 0), prefetchBytes) }

// Replay shows increments to v in order, and calls after at the end of each. v sees nothing of an increment with a wrong checksum.
func (a *Archive) Replay(ctx context.Context, increments []Increment, v increment.Visitor, after func(catalog.Entry) error) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	room, queue := semaphore.NewWeighted(prefetchBytes), make(chan *prefetch, parallelRequests)
	wg.Go(func() {
		defer close(queue)
		for _, inc := range increments {
			p := &prefetch{Increment: inc, done: make(chan struct{})}
			if room.Acquire(ctx, p.weight()) != nil {
				return
			}
			select {
			case queue <- p:
			case <-ctx.Done():
				return
			}
			wg.Go(func() {
				defer close(p.done)
				p.err = a.fetch(ctx, &p.Increment)
			})
		}
	})
	for p := range queue {
		if <-p.done; p.err != nil {
			return p.err
		}
		plain, err := a.Keyring.Decrypt(bytes.NewReader(p.stored), p.Keys)
		if err == nil {
			err = increment.Read(plain, p.First, p.Last, v)
		}
		if err != nil {
			return &DamageError{p.describe(), err}
		}
		room.Release(p.weight())
		if err := after(p.Entry); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (a *Archive) fetch(ctx context.Context, inc *Increment) error {
	r, err := a.open(ctx, inc.describe(), inc.Object)
	if err != nil {
		return err
	}
	defer r.Close()
	inc.stored, err = io.ReadAll(io.LimitReader(r, inc.Bytes+1))
	switch size := int64(len(inc.stored)); {
	case err != nil:
		return err
	case size != inc.Bytes:
		return &DamageError{inc.describe(), sizeError(size, inc.Bytes)}
	case checksum(inc.stored) != inc.SHA256:
		return &DamageError{inc.describe(), errChecksum}
	}
	return nil
}
