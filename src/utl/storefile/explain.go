package storefile

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/fileformat"
	"quoin.dev/storage/backend"
)

// CheckFormat rejects a file whose first bytes identify a format other than a database. The error names the format and gives
// advice. An unrecognized file passes, since it may be a corrupt database.
func CheckFormat(path string) error {
	format, err := fileformat.Identify(path)
	switch {
	case err != nil:
		return err
	case !format.Known() || format == fileformat.Database:
		return nil
	case format == fileformat.Directory && exists(InDataDir(path)):
		return fmt.Errorf("%w: %s is a data directory: give a snapshot, or %s", ErrInvalid, path, InDataDir(path))
	case format.Next == "":
		return fmt.Errorf("%w: %s is %s: give a snapshot, or member/snap/db of a data directory", ErrInvalid, path, format)
	}
	return fmt.Errorf("%w: %s is %s", ErrInvalid, path, format)
}

// Explain rewrites backend errors for the user of an offline tool. The backend's advice is for a member's operator and does not
// help someone who only has a file.
func Explain(path string, err error, _ *zap.Logger) error {
	switch {
	case errors.Is(err, backend.ErrLocked):
		return fmt.Errorf("%s is locked by another process, most likely a member that runs: stop it first, or ask it with quoinctl", path)
	case errors.Is(err, backend.ErrByteOrder):
		return err
	case errors.Is(err, backend.ErrCorrupt):
		return explainCorruption(path, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: run this as the owner of the file", err)
	}
	return err
}

func explainCorruption(path string, err error) error {
	if other := CheckFormat(path); errors.Is(other, ErrInvalid) {
		return other
	}
	if format, _ := fileformat.Identify(path); !format.Known() {
		return fmt.Errorf("%w: %s begins like no format that is known: decrypt or decompress it if it was encrypted or compressed; else it is damaged, "+
			"so copy it again, or use another snapshot", ErrInvalid, path)
	}
	return fmt.Errorf("%w: %s is damaged (%s): copy it again, or use another snapshot or the file of another member", ErrInvalid, path, corruptionDetail(err))
}

// corruptionDetail extracts the cause from a backend corruption error, without the advice for members.
func corruptionDetail(err error) string {
	_, text, found := strings.Cut(err.Error(), backend.ErrCorrupt.Error()+" (")
	if text, _, closed := strings.Cut(text, "): restore the member"); found && closed {
		return text
	}
	return err.Error()
}

// ExplainChecksum extends a checksum error with any other problem of the file, such as truncation.
func ExplainChecksum(path string, err error) error {
	b, openErr := backend.Open(backend.Options{Path: path, ReadOnly: true, LockWait: time.Second})
	if openErr == nil {
		_ = b.Close() // nothing was written
		return fmt.Errorf("%w: %s has changed since it was saved: copy it again, or use another snapshot; snapshot restore --skip-hash-check takes it if its pages and rows are whole", err, path)
	}
	if errors.Is(openErr, backend.ErrCorrupt) {
		return fmt.Errorf("%w: %w", err, explainCorruption(path, openErr))
	}
	return err
}
