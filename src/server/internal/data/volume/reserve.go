// Package volume gives the WAL and the database priority on their volumes. It deletes or releases the files that a member keeps but can
// do without, when their space is needed.
package volume

import (
	"io"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"
)

const (
	// settleInterval is how long the free space must stay the same to count. Large files are freed in steps.
	settleInterval = 100 * time.Millisecond
	// rescanInterval is how long Require does not look for files after it has released none.
	rescanInterval = time.Second
	// retryInterval is how long a file that could not be released is left alone.
	retryInterval = time.Minute
	// readStepBytes is how much a Reader reads between two checks.
	readStepBytes = 1 << 20
)

// File is disk space that a member can give back.
type File struct {
	What    string // for the log
	Path    string // the file or its directory; it identifies the volume
	Bytes   int64
	Release func() error
}

// Keeper keeps space free. The exported fields are its dependencies. Its methods may be called from any goroutine.
type Keeper struct {
	Logger *zap.Logger
	// Files lists what can be released, the least valuable first.
	Files func() []File
	// FreeBytes returns the free space on the volume of a directory.
	FreeBytes func(dir string) (int64, error)

	releasing sync.Mutex           // held, also across I/O, while files are released; guards the next two fields
	rescanAt  map[string]time.Time // by directory
	retryAt   map[string]time.Time // by kind and path of a file
	pending   pending
}

// Require releases files on the volume of dir until it has that much free space. It returns false if it is known to have less even then.
func (k *Keeper) Require(dir string, bytes int64) bool { return k.free(dir, bytes, false) }

// Request is Require for work that can wait. It releases nothing unless that yields enough space.
func (k *Keeper) Request(dir string, bytes int64) { k.free(dir, bytes, true) }

func (k *Keeper) free(dir string, bytes int64, allOrNothing bool) bool {
	if k.missing(dir, bytes) == 0 {
		return true
	}
	k.releasing.Lock()
	defer k.releasing.Unlock()
	if !allOrNothing && time.Now().Before(k.rescanAt[dir]) {
		return false
	}
	if missing := k.missing(dir, bytes); missing <= k.pending.bytes(dir) {
		return missing == 0
	}
	files, heldBytes := k.filesOn(dir)
	if len(files) == 0 {
		postpone(&k.rescanAt, dir, rescanInterval)
		return false
	}
	missing := k.settle(dir, bytes)
	needed := missing - k.pending.bytes(dir)
	if needed <= 0 || allOrNothing && needed > heldBytes {
		return missing == 0
	}
	freeBefore, _ := k.FreeBytes(dir) // settle has just found it
	var released int64
	for ; released < needed && len(files) > 0; files = files[1:] {
		released += k.release(files[0])
	}
	if released == 0 {
		postpone(&k.rescanAt, dir, rescanInterval)
		return false
	}
	k.pending.add(dir, released, freeBefore)
	return k.settle(dir, bytes) == 0
}

// postpone sets the time of a key, and forgets those that have passed.
func postpone(times *map[string]time.Time, key string, delay time.Duration) {
	if *times == nil {
		*times = map[string]time.Time{}
	}
	maps.DeleteFunc(*times, func(_ string, at time.Time) bool { return time.Now().After(at) })
	(*times)[key] = time.Now().Add(delay)
}

// release returns the space that it has freed.
func (k *Keeper) release(f File) (bytes int64) {
	log := k.Logger.With(zap.String("what", f.What), zap.String("path", f.Path), zap.Int64("bytes", f.Bytes))
	if err := f.Release(); err != nil {
		log.Warn("failed to delete a file to free disk space for the data", zap.Error(err))
		postpone(&k.retryAt, f.What+f.Path, retryInterval)
		return 0
	}
	log.Warn("deleted a file to free disk space for the data")
	return f.Bytes
}

// filesOn returns the files on the volume of dir, and their size.
func (k *Keeper) filesOn(dir string) (files []File, bytes int64) {
	for _, f := range k.Files() {
		if !time.Now().Before(k.retryAt[f.What+f.Path]) && same(f.Path, dir) {
			files, bytes = append(files, f), bytes+f.Bytes
		}
	}
	return files, bytes
}

// missing returns how much a volume lacks of the given free space, or 0 if that is unknown.
func (k *Keeper) missing(dir string, bytes int64) int64 {
	free, err := k.FreeBytes(dir)
	if err != nil {
		return 0
	}
	k.pending.observe(dir, free)
	return max(bytes-free, 0)
}

// settle is missing, once the free space has stopped growing.
func (k *Keeper) settle(dir string, bytes int64) int64 {
	for before := k.missing(dir, bytes); before > 0; {
		time.Sleep(settleInterval)
		now := k.missing(dir, bytes)
		if now >= before {
			return now
		}
		before = now
	}
	return 0
}

// Reader returns r, for data of an unknown size that is stored in dir. Before each step, it requires that much free space.
func (k *Keeper) Reader(r io.Reader, dir string, bytes int64) io.Reader {
	return &reader{r: r, before: func() { k.Require(dir, bytes) }}
}

type reader struct {
	r      io.Reader
	before func()
	left   int // bytes of the current step
}

func (r *reader) Read(p []byte) (int, error) {
	if r.left <= 0 {
		r.before()
		r.left = readStepBytes
	}
	n, err := r.r.Read(p)
	r.left -= n
	return n, err
}
