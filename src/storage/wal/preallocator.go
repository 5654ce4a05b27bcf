package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"quoin.dev/pkg/vfs"
)

// preallocator keeps one full-size file ready, so that starting a new segment does not wait for the file system. WAL.writing guards it.
type preallocator struct {
	dir      string
	options  Options
	prepared int            // files so far; it alternates between two names, as etcd does
	next     chan spareFile // nil unless a file is ready or being prepared
}

var spareNames = [2]string{"0.tmp", "1.tmp"}

type spareFile struct {
	file vfs.File
	name string
	err  error
	// noSpace means that preallocation failed, which can be retried. A failed fsync cannot: other writes may have been lost
	// with it.
	noSpace bool
}

func newPreallocator(dir string, o Options) *preallocator {
	p := &preallocator{dir: dir, options: o}
	p.begin()
	return p
}

// begin prepares a file in the background. The previous one must have been taken.
func (p *preallocator) begin() {
	next, name := make(chan spareFile, 1), filepath.Join(p.dir, spareNames[p.prepared%2])
	p.next, p.prepared = next, p.prepared+1
	go func() { next <- p.prepare(name) }()
}

// take returns a file, locked. It prepares one unless begin has succeeded in that.
func (p *preallocator) take() spareFile {
	defer func() { p.next = nil }()
	if p.next != nil {
		if s := <-p.next; !s.noSpace {
			return s
		}
	}
	p.begin()
	return <-p.next
}

// exhausted reports whether an operation has failed for a lack of space or descriptors, which may pass.
func exhausted(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

func (p *preallocator) prepare(name string) spareFile {
	if p.options.RequireSpace != nil {
		p.options.RequireSpace(p.options.SegmentBytes)
	}
	f, err := vfs.Create(p.options.FS, name, filePerm)
	if err != nil {
		return spareFile{name: name, err: err, noSpace: exhausted(err)}
	}
	err = f.TryLock()
	if err == nil {
		err = f.Preallocate(p.options.SegmentBytes)
	}
	noSpace := err != nil
	if err == nil {
		err = f.Sync() // so that a sync of records has no block allocation to write
	}
	if err != nil {
		return spareFile{name: name, err: errors.Join(err, f.Close(), p.options.FS.Remove(name)), noSpace: noSpace}
	}
	return spareFile{file: f, name: name}
}

// discard removes an unused file. An error from preparing it, such as a full disk, no longer matters.
func (p *preallocator) discard(s spareFile) error {
	var err error
	if s.file != nil {
		err = s.file.Close()
	}
	if removeErr := p.options.FS.Remove(s.name); !errors.Is(removeErr, fs.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	return err
}

// close removes the prepared file.
func (p *preallocator) close() error {
	if p.next == nil {
		return nil
	}
	if err := p.discard(<-p.next); err != nil {
		return fmt.Errorf("wal: remove the preallocated segment: %w", err)
	}
	return nil
}
