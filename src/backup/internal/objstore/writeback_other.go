//go:build !linux

package objstore

import "quoin.dev/pkg/vfs"

// startWriteback does nothing, because only Linux has sync_file_range.
func startWriteback(vfs.File, int64, int64) {}
