package backend

import "golang.org/x/sys/unix"

// blockBytes returns the unit in which a file system counts its space (f_frsize in statvfs(3)). f_bsize is the preferred I/O
// size, which is far larger on network and FUSE file systems.
func blockBytes(st *unix.Statfs_t) int64 {
	if st.Frsize != 0 {
		return int64(st.Frsize)
	}
	return int64(st.Bsize)
}
