package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"quoin.dev/pkg/damage"
)

var (
	// ErrNotFound reports a directory without segments.
	ErrNotFound = errors.New("wal: no segments")
	// errExists reports that Create would overwrite a log.
	errExists = errors.New("wal: a WAL already exists")
	// ErrMarkNotFound reports that the log has no snapshot record for the mark to read from.
	ErrMarkNotFound = errors.New("wal: no snapshot record for this snapshot")
	// errNoConfState reports a snapshot mark without the membership it covers.
	errNoConfState = errors.New("wal: a snapshot record needs the membership (conf state)")
	// errClosed reports the use of a closed WAL.
	errClosed = errors.New("wal: closed")
	// ErrMissingSegment reports a hole in the sequence of segments.
	ErrMissingSegment = errors.New("wal: a segment is missing")
)

// restoreAdvice is the same text as backend.RestoreAdvice. The WAL does not depend on the database.
const restoreAdvice = "restore the member from its peers (if they have a quorum, move its data directory aside and restart it) " +
	"or, in a single-member cluster, from a backup"

// DamageError reports corruption that a crash cannot cause: bytes changed after they were written, or the directory mixes parts
// of different logs. The directory is left unmodified. It is returned inside a *damage.Error, as are ErrMissingSegment and
// ErrMarkNotFound.
type DamageError struct {
	Path   string
	Offset int64
	Reason string
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("wal: %s is damaged at byte %d: %s; nothing was changed; check the disk, then "+restoreAdvice,
		e.Path, e.Offset, e.Reason)
}

// finding gives a cause a text that fits into the message of a damage.Error.
type finding struct {
	text   string
	causes []error
}

func (f *finding) Error() string   { return f.text }
func (f *finding) Unwrap() []error { return f.causes }

// damaged returns the error for a segment that is damaged at offset.
func damaged(path string, offset int64, reason string, causes ...error) error {
	causes = append(causes, &DamageError{Path: path, Offset: offset, Reason: reason})
	return &damage.Error{Kind: damage.WAL, Path: path, Offset: offset, Err: &finding{reason, causes}}
}

// missing returns the error for a log that lacks a segment or a mark. what is ErrMissingSegment or ErrMarkNotFound.
func missing(what error, path, format string, args ...any) error {
	return &damage.Error{Kind: damage.WAL, Path: path, Err: fmt.Errorf("%w: %s", what, fmt.Sprintf(format, args...))}
}

// unreadable returns the error for a failed read of a segment.
func unreadable(path string, offset int64, err error) error {
	cause := err
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		cause = e.Err
	}
	return damaged(path, offset, fmt.Sprintf("cannot read it: %v", cause), err)
}

// openFailed returns the error for a segment that cannot be opened. Most causes, such as permissions and limits, are not damage.
func openFailed(path string, err error) error {
	if errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) {
		return unreadable(path, 0, err)
	}
	return fmt.Errorf("wal: open segment: %w", err)
}

// tornError reports a partially written record. Everything before offset is valid.
type tornError struct {
	path   string
	offset int64
	reason string
}

func (e *tornError) Error() string {
	return fmt.Sprintf("wal: %s ends in a torn record at byte %d: %s", e.path, e.offset, e.reason)
}
