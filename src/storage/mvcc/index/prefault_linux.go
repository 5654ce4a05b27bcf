package index

import (
	"syscall"
	"unsafe"
)

// madvPopulateWrite is MADV_POPULATE_WRITE of Linux 5.14.
const madvPopulateWrite = 23

// prefault takes the page faults of a new slice that is not empty. One system call costs less than a fault for each page.
func prefault[T byte | uint64](s []T) {
	memory := unsafe.Slice((*byte)(unsafe.Pointer(&s[0])), len(s)*int(unsafe.Sizeof(s[0])))
	_ = syscall.Madvise(memory, madvPopulateWrite) // older kernels and unaligned slices rely on clear
	clear(s)
}
