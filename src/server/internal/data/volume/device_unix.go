//go:build unix

package volume

import "syscall"

func device(path string) (id uint64, known bool) {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	return uint64(stat.Dev), err == nil
}
