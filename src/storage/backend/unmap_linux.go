package backend

import (
	"os"

	"golang.org/x/sys/unix"
)

// dropMapped removes pages of a shared file mapping from the process. They stay readable: an access maps them again. It fails
// for locked pages.
func dropMapped(pages []byte) error { return unix.Madvise(pages, unix.MADV_DONTNEED) }

// dropCached removes a file that no process has mapped from the page cache.
func dropCached(path string) {
	if f, err := os.Open(path); err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // only advice
		_ = f.Close()
	}
}
