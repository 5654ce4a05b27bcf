package objstore

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"os"
	"strings"

	"quoin.dev/pkg/vfs"
)

// scanEntries is how many entries of a directory are in memory at a time.
const scanEntries = 4096

func (s *store) Scan(ctx context.Context, dir string, fn func(name string) (skipTo string)) error {
	return s.do(ctx, "list", strings.TrimSuffix(dir, "/"), func(key string) error {
		if d, ok := s.backend.(directory); ok {
			return d.scan(ctx, key+"/", func(name string) { fn(name) })
		}
		return s.scanBucket(ctx, key+"/", fn)
	})
}

// scanBucket starts a new listing for each skip. It stops skipping if the bucket lists out of order, or ignores or refuses the start.
func (s *store) scanBucket(ctx context.Context, prefix string, fn func(string) string) error {
	var start, done string // keys up to done belong to an earlier listing
	for canSkip := true; ; {
		previous, next := start, ""
		err := s.backend.list(ctx, prefix, start, func(key string, _ int64) bool {
			canSkip, previous = canSkip && key >= previous, key
			if key <= done || strings.HasSuffix(key, "/") {
				return true
			}
			if to := s.prefix + fn(strings.TrimPrefix(key, s.prefix)); canSkip && to > key {
				next = to
			}
			return next == ""
		})
		switch {
		case start != "" && previous == start && ctx.Err() == nil && err != nil:
			start, canSkip = "", false
		case err != nil || next == "":
			return err
		default:
			start, done = next, previous
		}
	}
}

// scan calls fn for each file below prefix. It needs neither a system call nor lasting memory for each file.
func (d directory) scan(ctx context.Context, prefix string, fn func(key string)) error {
	dir, err := os.Open(d.path(prefix)) // vfs reads only whole directories
	if err != nil {
		return vfs.IgnoreNotExist(err)
	}
	defer dir.Close()
	for {
		entries, err := dir.ReadDir(scanEntries)
		if err == io.EOF {
			return nil
		}
		for _, entry := range entries {
			err = cmp.Or(err, d.scanEntry(ctx, prefix+entry.Name(), entry.Type(), fn))
		}
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return vfs.IgnoreNotExist(err)
		}
	}
}

func (d directory) scanEntry(ctx context.Context, key string, mode fs.FileMode, fn func(key string)) error {
	if !mode.IsRegular() { // it may be a link
		info, err := d.fs.Stat(d.path(key))
		if err != nil {
			return vfs.IgnoreNotExist(err)
		}
		mode = info.Mode()
	}
	if mode.IsDir() {
		return d.scan(ctx, key+"/", fn)
	}
	if mode.IsRegular() {
		fn(key)
	}
	return nil
}
