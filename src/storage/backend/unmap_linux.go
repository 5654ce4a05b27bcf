package backend

import "golang.org/x/sys/unix"

// dropMapped removes pages of a shared file mapping from the process. They stay readable: an access maps them again. It fails
// for locked pages.
func dropMapped(pages []byte) error { return unix.Madvise(pages, unix.MADV_DONTNEED) }
