//go:build unix

package overload

import "syscall"

// OpenFilesLimit is how many files this process may have open.
func OpenFilesLimit() (limit uint64, ok bool) {
	var l syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l)
	return l.Cur, err == nil
}
