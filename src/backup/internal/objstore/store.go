package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
)

// A backend is a bucket or a directory. Its keys include the prefix.
type backend interface {
	put(ctx context.Context, key string, r io.Reader) error
	get(ctx context.Context, key string, offsetBytes int64) (tail, error)
	// list may omit the keys up to start, and those after fn has returned false.
	list(ctx context.Context, prefix, start string, fn func(key string, sizeBytes int64) bool) error
	delete(ctx context.Context, key string) error
	// explain translates an error of the other methods: it adds the sentinel, if one applies, and the next step.
	explain(err error) error
}

// store adds to a backend what all have in common: the prefix, checks of names and lengths, and the form of errors.
type store struct {
	backend  backend
	location string
	prefix   string // empty, or ends in a slash
}

func (s *store) String() string { return s.location }

func (s *store) Put(ctx context.Context, name string, r io.Reader) error {
	return s.do(ctx, "write", name, func(key string) error { return s.backend.put(ctx, key, r) })
}

func (s *store) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	var t tail
	err := s.do(ctx, "read", name, func(key string) (err error) {
		t, err = s.backend.get(ctx, key, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &download{ctx: ctx, store: s, name: name, body: t, objectBytes: t.objectBytes}, nil
}

func (s *store) List(ctx context.Context, dir string, fn func(Object)) error {
	return s.do(ctx, "list", strings.TrimSuffix(dir, "/"), func(key string) error {
		return s.backend.list(ctx, key+"/", "", func(key string, sizeBytes int64) bool {
			if !strings.HasSuffix(key, "/") { // web consoles create such objects to show folders
				fn(Object{strings.TrimPrefix(key, s.prefix), sizeBytes})
			}
			return true
		})
	})
}

func (s *store) Delete(ctx context.Context, name string) error {
	err := s.do(ctx, "delete", name, func(key string) error { return s.backend.delete(ctx, key) })
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// do calls fn with the key of name, which must stay below the prefix.
func (s *store) do(ctx context.Context, verb, name string, fn func(key string) error) error {
	if !fs.ValidPath(name) || name == "." || strings.Contains(name, `\`) {
		return fmt.Errorf("%s %s: invalid object name %q", verb, s, name)
	}
	err := ctx.Err()
	if err == nil {
		err = fn(s.prefix + name)
	}
	if err != nil {
		return s.wrap(ctx, verb, name, err)
	}
	return nil
}

func (s *store) wrap(ctx context.Context, verb, name string, err error) error {
	if source, ok := errors.AsType[sourceError](err); ok {
		err = source.error
	} else if ctx.Err() != nil {
		err = ctx.Err()
	} else {
		err = s.backend.explain(err)
	}
	return fmt.Errorf("%s %s/%s: %w", verb, s, name, oneLine{err})
}
