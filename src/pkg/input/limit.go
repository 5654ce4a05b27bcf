package input

import (
	"bufio"
	"errors"
	"fmt"
	"io"
)

// A Limit is the largest size of one kind of input. Its methods stop reading there, so that a path that names something
// else, such as a database or /dev/zero, costs little time and memory.
type Limit struct {
	What  string // completes "the limit for"
	Bytes int64
}

// The limits that several programs share.
var (
	// Settings is for configuration files, secret keys and the state of a procedure. A Kubernetes ConfigMap holds no more.
	Settings = Limit{"a settings or key file", 1 << 20}
	// Password is far above bcrypt's 72 bytes.
	Password = Limit{"a password", 64 << 10}
	// PEM is for certificates, their keys and CRLs. The largest CRLs in use have a few megabytes.
	PEM = Limit{"a TLS file", 64 << 20}
)

// TooLargeError means that an input exceeds its limit.
type TooLargeError struct{ Limit }

func (e *TooLargeError) Error() string {
	size := fmt.Sprintf("%d bytes", e.Bytes)
	switch {
	case e.Bytes%(1<<20) == 0:
		size = fmt.Sprintf("%d MiB", e.Bytes>>20)
	case e.Bytes%(1<<10) == 0:
		size = fmt.Sprintf("%d KiB", e.Bytes>>10)
	}
	return fmt.Sprintf("larger than %s, the limit for %s", size, e.What)
}

// IsTooLarge reports whether err wraps a *TooLargeError.
func IsTooLarge(err error) bool {
	_, is := errors.AsType[*TooLargeError](err)
	return is
}

// A LimitedReader fails with a *TooLargeError at its limit, where an io.LimitedReader would report the end of the input.
type LimitedReader struct {
	from      io.Reader
	limit     Limit
	readBytes int64
}

// Reader returns a reader of r that enforces the limit.
func (l Limit) Reader(r io.Reader) *LimitedReader { return &LimitedReader{from: r, limit: l} }

// Reset grants the whole limit again, for the next record of a stream.
func (r *LimitedReader) Reset() { r.readBytes = 0 }

func (r *LimitedReader) Read(p []byte) (int, error) {
	if left := r.limit.Bytes - r.readBytes; left > 0 {
		n, err := r.from.Read(p[:min(int64(len(p)), left)])
		r.readBytes += int64(n)
		return n, err
	}
	if _, err := io.ReadFull(r.from, make([]byte, 1)); err != nil {
		return 0, err
	}
	return 0, &TooLargeError{r.limit}
}

// ReadAll reads r to its end.
func (l Limit) ReadAll(r io.Reader) ([]byte, error) { return io.ReadAll(l.Reader(r)) }

// ReadLine is in.ReadString('\n') for a line within the limit.
func (l Limit) ReadLine(in *bufio.Reader) (string, error) {
	var line []byte
	for {
		part, err := in.ReadSlice('\n')
		if int64(len(line)+len(part)) > l.Bytes {
			return "", &TooLargeError{l}
		}
		line = append(line, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return string(line), err
		}
	}
}
