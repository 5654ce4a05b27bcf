package memlimit

import "golang.org/x/sys/unix"

// machineBytes returns the size of the physical memory, or 0 if it is unknown.
func machineBytes() int64 {
	bytes, _ := unix.SysctlUint64("hw.memsize")
	return int64(bytes)
}
