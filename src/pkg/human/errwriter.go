package human

import (
	"io"
	"sync"
)

// This file records the first error of an io.Writer. A program that prints with fmt can then exit with an error if
// output was lost, for example on a full disk.

// ErrWriter forwards writes to To until the first error, which it records. It is safe for concurrent use if To is.
type ErrWriter struct {
	To io.Writer

	mu  sync.Mutex // guards err; not held during a write
	err error
}

// Write implements io.Writer.
func (w *ErrWriter) Write(p []byte) (int, error) {
	if err := w.Err(); err != nil {
		return 0, err
	}
	n, err := w.To.Write(p)
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.err == nil {
			w.err = err
		}
	}
	return n, err
}

// Err returns the first error.
func (w *ErrWriter) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}
