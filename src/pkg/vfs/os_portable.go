//go:build !linux

package vfs

import "os"

// directFlag is 0, because no flag for open bypasses the page cache.
const directFlag = 0

func datasync(f *os.File) error { return f.Sync() }

func preallocate(f *os.File, size int64) error { return f.Truncate(size) }
