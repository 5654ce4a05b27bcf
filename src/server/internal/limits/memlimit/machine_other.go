//go:build !linux && !darwin && !windows

package memlimit

// machineBytes returns 0: the size of the physical memory is unknown.
func machineBytes() int64 { return 0 }
