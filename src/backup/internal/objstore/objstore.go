// Package objstore stores objects in S3, Google Cloud Storage, Azure Blob Storage or a local directory.
package objstore

import (
	"context"
	"errors"
	"io"
)

// Errors that a retry does not fix. Stores wrap them with the object's location and the next step.
var (
	ErrNotFound = errors.New("no such object")
	ErrNoBucket = errors.New("no such bucket")
	ErrDenied   = errors.New("access denied")
	ErrFull     = errors.New("no space left")
)

// Refused reports whether the store has rejected a request, as opposed to failing or not responding.
func Refused(err error) bool {
	_, rejected := errors.AsType[rejection](err)
	return rejected || errors.Is(err, ErrDenied)
}

// A Store holds the objects below one prefix. Names are relative to it and separated by slashes. A Store is safe for concurrent use.
type Store interface {
	// Put stores what r yields. The object appears whole or not at all, and is durable when Put returns. If r fails, Put stores
	// nothing and returns an error that wraps r's.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get opens an object. The caller closes it. A download that breaks is resumed.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List calls fn for every object below dir, at any depth and in any order. dir ends in a slash and need not exist.
	List(ctx context.Context, dir string, fn func(Object)) error
	// Scan is a cheaper List, without sizes. If fn returns a later name, a store that lists in ascending order may skip the names up to it.
	Scan(ctx context.Context, dir string, fn func(name string) (skipTo string)) error
	// Delete removes an object. A missing object is no error.
	Delete(ctx context.Context, name string) error
	// String returns the location, for messages.
	String() string
}

// Object is an entry of a listing.
type Object struct {
	Name  string
	Bytes int64
}
