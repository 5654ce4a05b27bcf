// Package errwriter records the first error of an io.Writer. A program that prints with fmt can then exit with an error if
// output was lost, for example on a full disk.
package errwriter

import (
	"io"
	"sync"
)

// Writer forwards writes to To until the first error, which it records. It is safe for concurrent use if To is.
type Writer struct {
	To io.Writer

	mu  sync.Mutex // guards err; not held during a write
	err error
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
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
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}
