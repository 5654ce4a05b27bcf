// Package memlimit determines how much memory a member may use and how much it uses, and sizes the member's own buffers.
package memlimit

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

const (
	// MinBytes is the smallest budget. An idle member uses a third of it.
	MinBytes = 64 << 20
	// AmpleBytes is the budget if no limit is known. With it, every buffer has its full size.
	AmpleBytes = 64 << 30
	// softLimitPercent leaves room for what the Go runtime does not count: the binary, socket buffers and the page cache.
	softLimitPercent = 85
	followInterval   = 5 * time.Second
)

// Source names where a limit comes from.
type Source string

// The sources of a limit.
const (
	Flag    Source = "--memory-budget-bytes"
	Cgroup  Source = "cgroup"
	Machine Source = "machine"
	Unknown Source = "default"
)

// Limit is the memory budget of a member.
type Limit struct {
	Bytes  int64 // at least MinBytes
	Source Source
	// CgroupBytes is the limit that the kernel enforces, or 0 if there is none.
	CgroupBytes int64
	// SoftBytes is GOMEMLIMIT if that is below Bytes, or else 0. Exceeding it kills nothing, so it must cause no refusal.
	SoftBytes int64
}

// TargetBytes returns the size for which the member's own buffers are tuned.
func (l Limit) TargetBytes() int64 { return cmp.Or(l.SoftBytes, l.Bytes) }

// Detect returns the smaller of the cgroup's limit and the machine's memory. overrideBytes, unless 0, replaces them.
func Detect(overrideBytes int64) Limit {
	return detect(overrideBytes, os.DirFS("/"), goMemLimitBytes, machineBytes())
}

// detect is Detect for a given root file system. A size of 0 is unknown.
func detect(overrideBytes int64, root fs.FS, goBytes, machineBytes int64) Limit {
	l := Limit{Bytes: AmpleBytes, Source: Unknown, CgroupBytes: cgroupBytes(root)}
	if overrideBytes > 0 {
		l.Bytes, l.Source = overrideBytes, Flag
		return l
	}
	machineBytes = cmp.Or(memTotalBytes(root), machineBytes)
	for _, found := range []Limit{{Bytes: l.CgroupBytes, Source: Cgroup}, {Bytes: machineBytes, Source: Machine}} {
		if found.Bytes > 0 && (l.Source == Unknown || found.Bytes < l.Bytes) {
			l.Bytes, l.Source = found.Bytes, found.Source
		}
	}
	l.Bytes = max(l.Bytes, MinBytes)
	if soft := max(goBytes, MinBytes); goBytes > 0 && soft < l.Bytes {
		l.SoftBytes = soft
	}
	return l
}

// memTotalBytes returns MemTotal, or 0. An LXC container shows its limit there, but neither in its cgroup nor in sysinfo(2).
func memTotalBytes(root fs.FS) int64 {
	var kibibytes int64
	_, _ = fmt.Sscanf(readText(root, "/proc/meminfo"), "MemTotal: %d kB", &kibibytes)
	return kibibytes << 10
}

// Follow calls changed whenever the detected limit changes, such as by the resize of a pod, until stop is closed.
func (l Limit) Follow(stop <-chan struct{}, changed func(Limit)) {
	if l.Source != Flag {
		l.follow(stop, func() Limit { return Detect(0) }, changed)
	}
}

func (l Limit) follow(stop <-chan struct{}, detect func() Limit, changed func(Limit)) {
	for previous := l; ; {
		select {
		case <-stop:
			return
		case <-time.After(followInterval):
		}
		// A file that cannot be opened for a moment looks like no limit, so two readings must agree.
		now := detect()
		if now == previous && now.Bytes != l.Bytes {
			l = now
			changed(l)
		}
		previous = now
	}
}

// goMemLimitBytes is GOMEMLIMIT as the runtime has parsed it, or math.MaxInt64. It is read before SetSoftLimit replaces it.
var goMemLimitBytes = debug.SetMemoryLimit(-1)

// ownsProcess is set once SetSoftLimit has shown that the process is a member and nothing else.
var ownsProcess atomic.Bool

// SetSoftLimit makes the garbage collector keep the process within the budget, or a lower GOMEMLIMIT. The setting belongs to the
// whole process, so only programs call it, not libraries.
func (l Limit) SetSoftLimit() {
	ownsProcess.Store(true)
	l.setSoftLimit(0)
}

func (l Limit) setSoftLimit(extraBytes int64) {
	if l.Source != Unknown {
		debug.SetMemoryLimit(min(max(l.Bytes/100*softLimitPercent+extraBytes, l.Bytes/2), goMemLimitBytes))
	}
}

// ExceedsCgroup reports whether the kernel may kill a member that stays within the budget.
func (l Limit) ExceedsCgroup() bool { return l.CgroupBytes > 0 && l.Bytes > l.CgroupBytes }

// Log logs the budget and its source.
func (l Limit) Log(logger *zap.Logger) {
	budget := zap.Int64("memory-budget-bytes", l.Bytes)
	logger.Info("set the memory budget", budget, zap.String("source", string(l.Source)))
	if l.ExceedsCgroup() {
		logger.Warn("the memory budget exceeds the cgroup memory limit, so the kernel may kill this member; raise the limit or lower the budget",
			budget, zap.Int64("cgroup-limit-bytes", l.CgroupBytes))
	}
}
