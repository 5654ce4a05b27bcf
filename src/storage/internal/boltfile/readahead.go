package boltfile

import (
	"io"
	"slices"
)

// A readAhead serves small reads from one large read, which saves a system call per page.
type readAhead struct {
	file   io.ReaderAt
	offset int64 // of window
	window []byte
}

func (r *readAhead) has(at int64, n int) bool {
	return at >= r.offset && at-r.offset <= int64(len(r.window)-n)
}

// fill replaces the window. It ignores errors: ReadAt reports them if the bytes are needed.
func (r *readAhead) fill(at int64, n int) {
	buf := slices.Grow(r.window[:0], n)[:n]
	n, _ = r.file.ReadAt(buf, at)
	r.offset, r.window = at, buf[:n]
}

// ReadAt implements io.ReaderAt.
func (r *readAhead) ReadAt(p []byte, at int64) (int, error) {
	if r.has(at, len(p)) {
		return copy(p, r.window[at-r.offset:]), nil
	}
	return r.file.ReadAt(p, at)
}
