package boltfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"quoin.dev/pkg/damage"
)

var (
	// ErrCorrupt matches every damage.Error of this package.
	ErrCorrupt = errors.New("the file is damaged or is not an etcd database")
	// ErrByteOrder means that the file was written on a machine of the opposite endianness.
	ErrByteOrder = errors.New("the file was written on a machine with a different byte order")
)

type corruption struct{ error }

func (c corruption) Unwrap() []error { return []error{c.error, ErrCorrupt} }

// Damaged returns a damage.Error that matches ErrCorrupt. page is 0 if it is unknown.
func Damaged(page uint64, format string, a ...any) error {
	return &damage.Error{Kind: damage.Database, Page: page, Err: corruption{fmt.Errorf(format, a...)}}
}

// readError classifies a failed read of a page. It is damage unless the cause lies in this process.
func readError(page uint64, err error) error {
	switch {
	case errors.Is(err, os.ErrClosed), errors.Is(err, syscall.ENOMEM):
		return fmt.Errorf("read page %d: %w", page, err)
	case errors.Is(err, io.EOF):
		return Damaged(page, "the file is truncated")
	}
	return Damaged(page, "the page cannot be read: %w", err)
}
