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
	uploaded bool   // Put has stored the object
}

// Seal encrypts an encoded increment and describes it. The caller may add what it knows of the cluster.
func (a *Archive) Seal(t catalog.TimelineID, e catalog.Entry, data []byte) (*Increment, error) {
	keys := a.Keyring.Keys()
	if keys.Encrypted() {
		var err error
		if data, err = a.encrypt(data); err != nil {
			return nil, err
		}
	}
	m := catalog.Manifest{Object: manifestName{t, kindIncrement, e}.object(keys), Bytes: int64(len(data)), SHA256: checksum(data), Keys: keys}
	return &Increment{Entry: e, Manifest: m, timeline: t, stored: data}, nil
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// Put stores a sealed increment. It may be repeated, and then continues where it failed. An attempt that arrives late does no harm.
func (a *Archive) Put(ctx context.Context, inc *Increment) error {
	if !inc.uploaded {
		if err := a.put(ctx, inc.Object, bytes.NewReader(inc.stored)); err != nil {
			return err
		}
		inc.uploaded = true
	}
	if err := a.noteBackdated(ctx, inc); err != nil {
		return err
	}
	return a.write(ctx, manifestName{inc.timeline, kindIncrement, inc.Entry}, document{Manifest: new(inc.Manifest)})
}

// String names the increment in messages.
func (inc *Increment) String() string {
	return fmt.Sprintf("increment %s (revisions %d to %d)", inc.Object, inc.First, inc.Last)
}

// Increments reads the manifests of increments, and checks that their keys are at hand. Each entry is either among the increments,
// in the same order, or among the failures.
func (a *Archive) Increments(ctx context.Context, t catalog.TimelineID, entries []catalog.Entry) ([]Increment, map[catalog.Entry]error, error) {
	var tolerated tolerance
	documents, errs := make([]*document, len(entries)), make([]error, len(entries))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for i, e := range entries {
		g.Go(func() error {
			if documents[i], errs[i] = a.read(ctx, manifestName{t, kindIncrement, e}); errs[i] != nil && !tolerated.allows(ctx, errs[i]) {
				return errs[i]
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, nil, err
	}
	var increments []Increment
	failures := map[catalog.Entry]error{}
	for i, e := range entries {
		if errs[i] != nil {
			failures[e] = errs[i]
			continue
		}
		inc := Increment{Entry: e, Manifest: *documents[i].Manifest, timeline: t}
		if err := a.Keyring.Check(inc.Keys); err != nil {
			failures[e] = fmt.Errorf("%s is %w", &inc, err)
		} else {
			increments = append(increments, inc)
		}
	}
	return increments, failures, nil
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

// Replay downloads increments and calls fn for each in order, until fn fails. read shows the increment to a visitor, or returns why it
// cannot. The visitor sees nothing of an increment with a wrong checksum.
func (a *Archive) Replay(ctx context.Context, increments []Increment, fn func(inc *Increment, read func(increment.Visitor) error) error) error {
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
		<-p.done
		if err := fn(&p.Increment, func(v increment.Visitor) error { return a.decode(p, v) }); err != nil {
			return err
		}
		room.Release(p.weight())
	}
	return ctx.Err()
}

func (a *Archive) decode(p *prefetch, v increment.Visitor) error {
	if p.err != nil {
		return p.err
	}
	plain, err := a.Keyring.Decrypt(bytes.NewReader(p.stored), p.Keys)
	if err == nil {
		err = increment.Read(plain, p.First, p.Last, v)
	}
	if err != nil {
		return &DamageError{p.String(), err}
	}
	return nil
}

func (a *Archive) fetch(ctx context.Context, inc *Increment) error {
	r, err := a.open(ctx, inc.String(), inc.Object)
	if err != nil {
		return err
	}
	defer r.Close()
	inc.stored, err = io.ReadAll(io.LimitReader(r, inc.Bytes+1))
	switch size := int64(len(inc.stored)); {
	case err != nil:
		return err
	case size != inc.Bytes:
		return &DamageError{inc.String(), sizeError(size, inc.Bytes)}
	case checksum(inc.stored) != inc.SHA256:
		return &DamageError{inc.String(), errChecksum}
	}
	return nil
}
