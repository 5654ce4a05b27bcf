// Package reserve gives the WAL and the database priority on their volumes. It deletes or releases the files that a member keeps but can
// do without, when their space is needed.
package reserve

import (
	"io"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/disk/mountpoint"
)

// settleInterval is how long the free space must stay the same to count. Large files are freed in steps.
const settleInterval = 100 * time.Millisecond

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

	releasing sync.Mutex // held, also across I/O, while files are released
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
	files, heldBytes := k.filesOn(dir)
	if len(files) == 0 {
		return false
	}
	missing := k.settle(dir, bytes)
	if allOrNothing && missing > heldBytes {
		return false
	}
	// The sizes are trusted, because some file systems report freed space only after seconds.
	for ; missing > 0 && len(files) > 0; files = files[1:] {
		missing -= k.release(files[0])
	}
	return k.settle(dir, bytes) == 0
}

// release returns the space that it has freed.
func (k *Keeper) release(f File) (bytes int64) {
	log := k.Logger.With(zap.String("what", f.What), zap.String("path", f.Path), zap.Int64("bytes", f.Bytes))
	if err := f.Release(); err != nil {
		log.Warn("failed to delete a file to free disk space for the data", zap.Error(err))
		return 0
	}
	log.Warn("deleted a file to free disk space for the data")
	return f.Bytes
}

// filesOn returns the files on the volume of dir, and their size.
func (k *Keeper) filesOn(dir string) (files []File, bytes int64) {
	for _, f := range k.Files() {
		if mountpoint.Same(f.Path, dir) {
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

// Reader returns r, for data of an unknown size that is stored in dir. Before each read, it requires that much free space.
func (k *Keeper) Reader(r io.Reader, dir string, bytes int64) io.Reader {
	return reader{r, func() { k.Require(dir, bytes) }}
}

type reader struct {
	r      io.Reader
	before func()
}

func (r reader) Read(p []byte) (int, error) {
	r.before()
	return r.r.Read(p)
}
