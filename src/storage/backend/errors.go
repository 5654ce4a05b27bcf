package backend

import (
	"errors"
	"fmt"

	"quoin.dev/pkg/damage"
	"quoin.dev/storage/internal/boltfile"
)

var (
	// ErrLocked means that a live process holds the lock of the file.
	ErrLocked = errors.New("the file is in use by another process")
	// ErrCorrupt means that the file is damaged or is not a store file. The error is also a damage.Error.
	ErrCorrupt = boltfile.ErrCorrupt
	// ErrByteOrder means that the file was written on a machine of the opposite endianness. bbolt writes its structures in
	// native byte order, so its files are not portable between the two.
	ErrByteOrder = boltfile.ErrByteOrder
	// ErrClosed is returned by operations on a closed backend.
	ErrClosed = errors.New("backend: closed")
	// errDefragmenting means that another defragmentation is already running.
	errDefragmenting = errors.New("defragmentation is already in progress; wait for it to finish")
	// errReadOnly is returned by Flush of a backend that was opened for reading only.
	errReadOnly = errors.New("backend: opened read-only")
)

// RestoreAdvice says how to replace a member whose files are damaged.
const RestoreAdvice = "restore the member from its peers (if they have a quorum, move its data directory aside and restart it) " +
	"or, in a single-member cluster, from a backup"

func lockedError(path string) error {
	return fmt.Errorf("backend %s: %w; stop that process, or use another data directory", path, ErrLocked)
}

// corruptError returns an error about a file whose pages are intact, but whose contents make no sense.
func corruptError(path string, what error) error {
	return damage.In(path, boltfile.Damaged(0, "%w", what))
}

func byteOrderError(path string) error {
	return fmt.Errorf("backend %s: %w; "+
		"use it on a machine with the original byte order, and copy the keys through the API (`quoinctl make-mirror`)", path, ErrByteOrder)
}
