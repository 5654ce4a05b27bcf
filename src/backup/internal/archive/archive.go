// Package archive reads and writes backups in an object store. The layout below the prefix is:
//
//	data/TIMELINE/ID.db[.age]                     a full copy: an ordinary snapshot file
//	data/TIMELINE/ID.inc[.age]                    an increment
//	manifests/TIMELINE/KIND_ID_FIRST_LAST.json    KIND is full, increment, verification, backdated (see recent.go) or idle
//
// Names are unique and objects never change, so concurrent writers need no lock. A manifest is written after its object and deleted
// before it. A crash can therefore leave an object without a manifest, which nothing uses, but never the reverse.
package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
	"quoin.dev/backup/internal/objstore"
	"quoin.dev/pkg/input"
)

// An Archive is safe for concurrent use.
type Archive struct {
	Store   objstore.Store
	Keyring *keyring.Keyring
	// MaxManifests limits Load, unless it is 0. A manifest that Load must read counts as documentWeight of them.
	MaxManifests int64

	all, recent loader   // of Load and LoadRecent
	listedDates sync.Map // by TimelineID: a time.Time around which LoadRecent lists the increments
}

// ErrNewerFormat means that a later version has written to the archive. Skipping its manifests could select an outdated state.
var ErrNewerFormat = errors.New("use a newer quoin-backup")

// A DamageError means that what is stored cannot be restored, so that trying again will not help.
type DamageError struct {
	What string
	Err  error
}

func (e *DamageError) Error() string {
	if errors.Is(e.Err, objstore.ErrNotFound) {
		return e.What + " is missing"
	}
	return fmt.Sprintf("%s is damaged: %v", e.What, e.Err)
}

func (e *DamageError) Unwrap() error { return e.Err }

// IsDamage reports whether err wraps a DamageError.
func IsDamage(err error) bool {
	_, ok := errors.AsType[*DamageError](err)
	return ok
}

const (
	// format is raised by changes that older programs must not ignore.
	format = 1

	// parallelRequests bounds the concurrent requests for small objects.
	parallelRequests = 16
)

var manifestLimit = input.Limit{What: "a manifest", Bytes: 1 << 20}

// document is the JSON of a manifest. One of its parts is set.
type document struct {
	Format int `json:"format"`
	*catalog.Manifest
	*catalog.Verification
	// Sealed holds the secrets of the manifest, if its object is encrypted.
	Sealed []byte `json:"sealed,omitempty"`
}

func (a *Archive) write(ctx context.Context, name manifestName, d document) error {
	d.Format = format
	if err := a.seal(&d); err != nil {
		return err
	}
	text, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return err
	}
	return a.put(ctx, name.String(), bytes.NewReader(append(text, '\n')))
}

func (a *Archive) read(ctx context.Context, name manifestName) (*document, error) {
	what := "manifest " + name.String()
	r, err := a.open(ctx, what, name.String())
	if err != nil {
		return nil, err
	}
	defer r.Close()
	text, err := manifestLimit.ReadAll(r)
	if input.IsTooLarge(err) {
		return nil, &DamageError{what, err}
	}
	if err != nil {
		return nil, err
	}
	d := new(document)
	err = json.Unmarshal(text, d)
	switch {
	case d.Format > format:
		return nil, fmt.Errorf("%s has format %d, but this version supports format %d: %w", what, d.Format, format, ErrNewerFormat)
	case err != nil:
		return nil, &DamageError{what, err}
	case name.kind == kindVerification && d.Verification != nil:
		d.Entry = name.entry
	case name.kind == kindVerification || d.Manifest == nil || d.Object != name.object(d.Keys):
		return nil, &DamageError{what, errors.New("its content does not match its name")}
	default:
		if err := a.unseal(d); err != nil {
			return nil, &DamageError{what, err}
		}
	}
	return d, nil
}

// open opens an object that ought to exist.
func (a *Archive) open(ctx context.Context, what, name string) (io.ReadCloser, error) {
	r, err := a.Store.Get(ctx, name)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, &DamageError{what, err}
	}
	return r, err
}

// Manifest returns the manifest of a copy or an increment of t.
func (a *Archive) Manifest(ctx context.Context, t *catalog.Timeline, e catalog.Entry) (*catalog.Manifest, error) {
	if c := t.Newest(func(c *catalog.Copy) bool { return c.Entry == e }); c != nil {
		return &c.Manifest, c.Unreadable
	}
	d, err := a.read(ctx, manifestName{t.ID, kindIncrement, e})
	if err != nil {
		return nil, err
	}
	return d.Manifest, nil
}

// Record stores the outcome of a trial restore.
func (a *Archive) Record(ctx context.Context, t catalog.TimelineID, v catalog.Verification) error {
	return a.persist(ctx, manifestName{t, kindVerification, v.Entry}, document{Verification: &v})
}
