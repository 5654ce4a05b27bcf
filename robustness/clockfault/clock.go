// Package clockfault shifts the wall clock of a single Go process, even a statically linked one in a container.
//
// A machine has only one wall clock, and LD_PRELOAD does not work on a binary without libc. The binary is therefore built with a patched
// time package (see Overlay), whose Now adds an offset to the wall time. It reads the offset from a file that this process writes (see
// Open). The monotonic clock is unchanged, because it does not jump on a real machine either.
package clockfault

import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// Variable is the environment variable that names a process's offset file. If it is unset, the process uses the real clock.
const Variable = "QUOIN_LAB_CLOCK"

// Clock controls the wall clock offset of the processes that were started with its Env.
type Clock struct {
	path string
	page []byte
}

// Open opens or creates a clock file. An existing file keeps its offset.
func Open(path string) (*Clock, error) {
	c, err := open(path)
	if err != nil {
		return nil, fmt.Errorf("clockfault: open %s: %w", path, err)
	}
	return c, nil
}

func open(path string) (*Clock, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Truncate(int64(os.Getpagesize())); err != nil {
		return nil, err
	}
	page, err := syscall.Mmap(int(file.Fd()), 0, os.Getpagesize(), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	return &Clock{path, page}, nil
}

// Env returns the NAME=value pair that makes a process use this clock. The process must see the file at the same path.
func (c *Clock) Env() string { return Variable + "=" + c.path }

// Jump steps the clock forward by d, or backward if d is negative.
func (c *Clock) Jump(d time.Duration) { atomic.AddInt64(c.offset(), int64(d)) }

// Offset returns how far the clock is ahead of the machine's clock.
func (c *Clock) Offset() time.Duration { return time.Duration(atomic.LoadInt64(c.offset())) }

// offset points to the first word of the page, which the patched time package reads.
func (c *Clock) offset() *int64 { return (*int64)(unsafe.Pointer(unsafe.SliceData(c.page))) }

// Close unmaps the file. Processes that use the clock keep its current offset.
func (c *Clock) Close() error {
	if err := syscall.Munmap(c.page); err != nil {
		return fmt.Errorf("clockfault: close %s: %w", c.path, err)
	}
	return nil
}
