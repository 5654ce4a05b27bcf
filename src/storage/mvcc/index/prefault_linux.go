package index

import (
	"syscall"
	"unsafe"
)

const (
	madvPopulateWrite = 23 // MADV_POPULATE_WRITE of Linux 5.14
	hugePageBytes     = 2 << 20
)

// prefault takes the page faults of a new slice that is not empty. One system call costs less than a fault for each page. If huge is
// set, it first asks for transparent huge pages around the slice, where the allocator will put the next ones. Both are only advice.
func prefault[T byte | uint64](s []T, huge bool) {
	memory := unsafe.Slice((*byte)(unsafe.Pointer(&s[0])), len(s)*int(unsafe.Sizeof(s[0])))
	if huge {
		at := uintptr(unsafe.Pointer(&s[0]))
		from, to := at&^(hugePageBytes-1), (at+uintptr(len(memory))+hugePageBytes-1)&^(hugePageBytes-1)
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, from, to-from, syscall.MADV_HUGEPAGE)
	}
	_ = syscall.Madvise(memory, madvPopulateWrite) // older kernels and unaligned slices rely on clear
	clear(s)
}
