package tlsfiles

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"quoin.dev/pkg/input"
)

const (
	// mtimeStableAfter is how old an mtime must be before another write is sure to change it. Newer files are always reread.
	mtimeStableAfter = 2 * time.Second
	// reloadWaitTimeout limits the wait for another goroutine's reload, which may be stuck on a hung file system.
	reloadWaitTimeout = 250 * time.Millisecond
)

// reloader caches the value parsed from a group of files. It reloads when one of them changes, and keeps the old value if the
// new files are unusable.
type reloader[T any] struct {
	names []string // an empty name means that the file is not configured
	// parse reads the contents. With a *DamagedError it returns a value, too.
	parse   func(names []string, contents [][]byte) (T, error)
	onError func(error)
	value   atomic.Pointer[T]

	// reading is a semaphore that is held during a reload, including its I/O. It guards the fields below.
	reading chan struct{}
	stamps  []stamp
	sum     [sha256.Size]byte
	lastErr string // the last error reported
}

// stamp is the file metadata used to detect changes.
type stamp struct {
	info   os.FileInfo
	stable bool // the mtime is older than mtimeStableAfter
}

func (a stamp) same(b stamp) bool {
	if a.info == nil || b.info == nil {
		return a.info == nil && b.info == nil && a.stable && b.stable
	}
	return a.stable && b.stable && a.info.ModTime().Equal(b.info.ModTime()) && a.info.Size() == b.info.Size() && os.SameFile(a.info, b.info)
}

func newReloader[T any](names []string, parse func([]string, [][]byte) (T, error), onError func(error)) *reloader[T] {
	return &reloader[T]{names: names, parse: parse, onError: onError, reading: make(chan struct{}, 1)}
}

// load reads the files for the first time. It fails on any error except a *DamagedError, which it passes to onError.
func (f *reloader[T]) load() error {
	f.reading <- struct{}{}
	defer func() { <-f.reading }()
	err := f.reload()
	if f.value.Load() != nil && err != nil {
		f.onError(err)
		return nil
	}
	return err
}

// get reloads if necessary and returns the value. It returns the cached value if another reload does not finish in time.
func (f *reloader[T]) get() T {
	if f.acquire() {
		err := f.reload()
		report := err != nil && err.Error() != f.lastErr
		f.lastErr = ""
		if err != nil {
			f.lastErr = err.Error()
		}
		<-f.reading
		if report {
			f.onError(err)
		}
	}
	return *f.value.Load()
}

// acquire takes the semaphore. It gives up after reloadWaitTimeout.
func (f *reloader[T]) acquire() bool {
	select {
	case f.reading <- struct{}{}:
		return true
	default:
	}
	late := time.NewTimer(reloadWaitTimeout)
	defer late.Stop()
	select {
	case f.reading <- struct{}{}:
		return true
	case <-late.C:
		return false
	}
}

// reload reads the files if they may have changed. If they are unusable, it keeps the old value and the next call retries.
func (f *reloader[T]) reload() error {
	stamps := stampAll(f.names)
	if slices.EqualFunc(stamps, f.stamps, stamp.same) {
		return nil
	}
	contents := make([][]byte, len(f.names))
	for i, name := range f.names {
		var err error
		if contents[i], err = read(name); err != nil {
			return err
		}
	}
	sum := sumAll(contents)
	if f.value.Load() == nil || sum != f.sum {
		value, err := f.parse(f.names, contents)
		damaged := (*DamagedError)(nil)
		if err != nil && !errors.As(err, &damaged) {
			return err
		}
		f.value.Store(&value)
		f.stamps, f.sum = stamps, sum
		return err
	}
	f.stamps, f.sum = stamps, sum
	return nil
}

// stampAll stats the files. It ignores errors, which read reports later.
func stampAll(names []string) []stamp {
	stamps := make([]stamp, len(names))
	for i, name := range names {
		if name == "" {
			stamps[i].stable = true
			continue
		}
		if info, err := os.Stat(name); err == nil {
			stable := time.Since(info.ModTime()) > mtimeStableAfter
			stamps[i] = stamp{info: info, stable: stable}
		}
	}
	return stamps
}

// read returns the content of a file, or nil if name is empty.
func read(name string) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
	return input.PEM.ReadFile(name)
}

func sumAll(contents [][]byte) [sha256.Size]byte {
	h := sha256.New()
	for _, content := range contents {
		fmt.Fprintf(h, "%d ", len(content))
		_, _ = h.Write(content)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// joinNames joins the non-empty file names for an error message.
func joinNames(names []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "" }), ", ")
}
