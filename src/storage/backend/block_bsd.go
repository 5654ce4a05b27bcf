//go:build unix && !linux

package backend

import "golang.org/x/sys/unix"

// blockBytes returns the unit in which a file system counts its space. On BSD that is f_bsize; f_iosize is the preferred I/O size.
func blockBytes(st *unix.Statfs_t) int64 { return int64(st.Bsize) }
