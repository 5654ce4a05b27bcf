package boltfile

import "io"

// ReadAt reads the transaction as a database file of its own, which is sealed. It verifies the pages in use, and does not read the
// free ones: they are zero.
func (f File) ReadAt(p []byte, at int64) (n int, err error) {
	size := f.PageBytes()
	for n < len(p) {
		id, skip := uint64(at/int64(size)), int(at%int64(size))
		rest, done := p[n:], 0
		switch {
		case id >= f.high:
			return n, io.EOF
		case id < 2:
			done = copy(rest, f.metaPages()[at:])
		case skip > 0 || len(rest) < size:
			one := make([]byte, size)
			_, err = f.readRun(id, one)
			done = copy(rest, one[skip:])
		default:
			done, err = f.readRun(id, rest)
		}
		if err != nil {
			return n, err
		}
		n, at = n+done, at+int64(done)
	}
	return n, nil
}

// readRun fills the start of p with whole pages that are all free or all in use, and returns their length.
func (f File) readRun(first uint64, p []byte) (int, error) {
	free, end := f.sum(first) == 0, first+1
	for end < f.high && f.offset(end+1-first) <= int64(len(p)) && (f.sum(end) == 0) == free {
		end++
	}
	p = p[:f.offset(end-first)]
	if free {
		clear(p)
		return len(p), nil
	}
	return len(p), f.read(f.Source, first, p)
}
