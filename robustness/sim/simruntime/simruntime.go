// Package simruntime makes a testing/synctest bubble deterministic, and adds processes to it.
//
// A bubble provides a fake clock, but that is not enough to simulate a cluster. Go's scheduler, select and maps stay random. Time stops
// while a goroutine waits for a mutex, so a slow disk under a lock deadlocks. Goroutines cannot be paused or killed. And bbolt makes
// its own system calls. So the simulator is built with a few edits to the standard library (overlay.go), and the code under test stays
// as it ships.
package simruntime

import "time"

// Tag is the build tag of a program that is built with Overlay.
const Tag = "simruntime"

// Runtime is what the edits add to Go's runtime.
type Runtime interface {
	// Start derives all scheduling and randomness inside bubbles from seed. It requires GOMAXPROCS=1 and GOGC=off.
	Start(seed uint64)
	// Stop returns to Go's scheduler. The bubble must not run again.
	Stop()
	// Skip adds d to the next advance of the clock, as if everything had been suspended. Each timer that is then overdue fires once.
	Skip(d time.Duration)
	// NewProcess returns a process without goroutines.
	NewProcess(Hooks) Process
}

// Process is a group of goroutines with its own wall clock.
type Process interface {
	// Go starts a goroutine in the process. The goroutines that it starts belong to the process too, except time.AfterFunc callbacks.
	Go(func())
	// Freeze stops scheduling the process, like SIGSTOP.
	Freeze()
	Resume()
	// Kill freezes the process permanently, and stops its tickers.
	Kill()
	// SetClock sets the offset of the wall clock. The monotonic clock is not affected.
	SetClock(offset time.Duration)
}

// Hooks are called by the goroutines of a process. They may sleep. An error replaces the system call.
type Hooks interface {
	BeforeLock()
	BeforePwrite(fd int, bytes int, offset int64) error
	BeforePread() error
	BeforeSync(fd int) error
}

// Patched is nil unless the program was built with Overlay and Tag.
var Patched Runtime
