package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/objstore"
)

// A loader serializes loads of one kind.
type loader struct {
	sync.Mutex
	loaded map[manifestName]*document // what the last one has read
}

// documentWeight is how many increments take the memory of one full copy or verification.
const documentWeight = 50

// ErrTooMany means that an archive exceeds MaxManifests.
var ErrTooMany = errors.New("too many manifests")

// Load lists the manifests, and reads those of full copies and verifications that it has not read before. It ignores foreign files.
// A manifest that cannot be read affects only its own copy.
func (a *Archive) Load(ctx context.Context) (catalog.Catalog, error) {
	a.all.Lock()
	defer a.all.Unlock()
	var cat catalog.Catalog
	var names []manifestName
	var count int64
	scanCtx, stop := context.WithCancel(ctx)
	defer stop()
	err := a.Store.Scan(scanCtx, manifestDir, func(text string) (skipTo string) {
		name, ok := parseName(text)
		if !ok {
			return ""
		}
		t := cat.Timeline(name.timeline)
		if !slices.Contains(cat, t) {
			cat = append(cat, t)
		}
		switch name.kind {
		case kindIncrement:
			t.Increments = append(t.Increments, name.entry)
			count++
		case kindIdle:
			t.Idle = append(t.Idle, name.entry)
			count++
		case kindFull, kindVerification:
			names = append(names, name)
			count += documentWeight
		}
		if a.MaxManifests > 0 && count > a.MaxManifests {
			stop()
		}
		return ""
	})
	if scanCtx.Err() != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("%s has %w", a.Store, ErrTooMany)
	}
	if err != nil {
		return nil, err
	}
	return a.complete(ctx, &a.all, cat, names)
}

// complete adds the named copies and verifications to the timelines of cat.
func (a *Archive) complete(ctx context.Context, l *loader, cat catalog.Catalog, names []manifestName) (catalog.Catalog, error) {
	failures, err := a.readAll(ctx, l, names)
	if err != nil {
		return nil, err
	}
	verifications := map[string][]catalog.Verification{}
	for name, d := range l.loaded {
		if name.kind == kindVerification {
			verifications[d.Copy] = append(verifications[d.Copy], *d.Verification)
		}
	}
	type place struct {
		timeline catalog.TimelineID
		revision int64
	}
	unread := map[place][]catalog.Entry{}
	for i, name := range names {
		if at := (place{name.timeline, name.entry.First}); name.kind == kindVerification && failures[i] != nil && !IsDamage(failures[i]) {
			unread[at] = append(unread[at], name.entry)
		}
	}
	for i, name := range names {
		if name.kind != kindFull || errors.Is(failures[i], objstore.ErrNotFound) { // it has expired since the listing
			continue
		}
		t, c := cat.Timeline(name.timeline), &catalog.Copy{
			Entry: name.entry, Unreadable: failures[i], Withheld: objstore.Refused(failures[i]),
			Verifications: verifications[name.entry.ID()], UnreadVerifications: unread[place{name.timeline, name.entry.Last}],
		}
		if c.Unreadable == nil {
			c.Manifest = *l.loaded[name].Manifest
		}
		t.Copies = append(t.Copies, c)
	}
	for _, t := range cat {
		t.Sort()
	}
	slices.SortFunc(cat, func(a, b *catalog.Timeline) int { return strings.Compare(a.ID.String(), b.ID.String()) })
	return cat, nil
}

// readAll replaces l.loaded with the named manifests. It returns the error of each one that is left out.
func (a *Archive) readAll(ctx context.Context, l *loader, names []manifestName) (failures []error, err error) {
	var tolerated tolerance
	documents, failures := make([]*document, len(names)), make([]error, len(names))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelRequests)
	for i, name := range names {
		if documents[i] = l.loaded[name]; documents[i] != nil {
			continue
		}
		g.Go(func() (err error) {
			if documents[i], err = a.read(ctx, name); err != nil && tolerated.allows(ctx, err) {
				failures[i], err = err, nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	l.loaded = map[manifestName]*document{}
	for i, d := range documents {
		if d != nil {
			l.loaded[names[i]] = d
		}
	}
	return failures, nil
}

// Unlisted returns the objects of full copies that have no manifest: a process is about to write it, or was killed before it did.
func (a *Archive) Unlisted(ctx context.Context, cat catalog.Catalog) (objects []objstore.Object, err error) {
	listed := map[string]bool{}
	for _, t := range cat {
		for _, c := range t.Copies {
			for _, name := range (manifestName{t.ID, kindFull, c.Entry}).possibleObjects() {
				listed[name] = true
			}
		}
	}
	err = a.Store.List(ctx, dataDir, func(o objstore.Object) {
		if !listed[o.Name] && strings.HasSuffix(strings.TrimSuffix(o.Name, ".age"), ".db") {
			objects = append(objects, o)
		}
	})
	return objects, err
}
