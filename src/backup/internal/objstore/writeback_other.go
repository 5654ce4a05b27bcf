//go:build !linux

package objstore

import "quoin.dev/pkg/vfs"

// writeBack does nothing, because only Linux has sync_file_range.
func writeBack(vfs.File, int64, int64) error { return nil }
