package storefile

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/input"
	"quoin.dev/storage/backend"
)

// CheckFormat rejects a file whose first bytes identify a format other than a database. The error names the format and gives
// advice. An unrecognized file passes, since it may be a corrupt database.
func CheckFormat(path string) error {
	format, err := input.Identify(path)
	switch {
	case err != nil:
		return err
	case !format.Known() || format == input.Database:
		return nil
	case format == input.Directory && exists(InDataDir(path)):
		return fmt.Errorf("%w: %s is a data directory; specify a snapshot or %s", errInvalid, path, InDataDir(path))
	case format.Next == "":
		return fmt.Errorf("%w: %s is %s; specify a snapshot or a data directory's member/snap/db", errInvalid, path, format)
	}
	return fmt.Errorf("%w: %s is %s", errInvalid, path, format)
}

// Explain rewrites backend errors for the user of an offline tool. The backend's advice is for a member's operator and does not
// help someone who only has a file.
func Explain(path string, err error, _ *zap.Logger) error {
	switch {
	case errors.Is(err, backend.ErrLocked):
		return fmt.Errorf("%s is locked by another process, probably a running member; stop the member, or use quoinctl instead", path)
	case errors.Is(err, backend.ErrByteOrder):
		return err
	case errors.Is(err, backend.ErrCorrupt):
		return explainCorruption(path, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; run this command as the file's owner", err)
	}
	return err
}

func explainCorruption(path string, err error) error {
	if other := CheckFormat(path); errors.Is(other, errInvalid) {
		return other
	}
	if format, _ := input.Identify(path); !format.Known() {
		return fmt.Errorf("%w: %s has an unknown format; if it is encrypted or compressed, decrypt or decompress it; "+
			"otherwise it is corrupt, so copy it again or use another snapshot", errInvalid, path)
	}
	return fmt.Errorf("%w: %s is corrupt (%s); %s", errInvalid, path, corruptionDetail(err), corruptionAdvice(path))
}

// corruptionDetail returns the cause of a backend corruption error, without the advice for members.
func corruptionDetail(err error) string {
	switch e := damage.As(err); {
	case e == nil:
		return err.Error()
	case e.Page != 0:
		return fmt.Sprintf("page %d: %v", e.Page, e.Err)
	default:
		return e.Err.Error()
	}
}

func corruptionAdvice(path string) string {
	if dir, ok := strings.CutSuffix(filepath.Clean(path), InDataDir("")); ok {
		return "a member with healthy peers repairs itself when it starts; otherwise run `quoinutl salvage --data-dir " +
			human.ShellWord(filepath.Clean(dir)) + " --output-dir " + human.ShellPath(dir, ".salvaged") + "`"
	}
	return "copy it again, or use another snapshot or another member's database; " +
		"to recover what is intact, copy it to DIR/member/snap/db and run `quoinutl salvage --data-dir DIR --output-dir NEW`"
}

// ExplainChecksum extends a checksum error with any other problem of the file, such as truncation.
func ExplainChecksum(path string, err error) error {
	if other := CheckFormat(path); errors.Is(other, errInvalid) { // bbolt may still open it, using the second meta page
		return fmt.Errorf("%w: %w", err, other)
	}
	b, openErr := backend.Open(backend.Options{Path: path, ReadOnly: true, LockWait: time.Second})
	if openErr == nil {
		_ = b.Close() // nothing was written
		return fmt.Errorf("%w: %s was corrupted or modified after it was saved; copy it again or use another snapshot; "+
			"as a last resort, snapshot restore --skip-hash-check accepts it if its pages are valid, but its data may be wrong", err, path)
	}
	if errors.Is(openErr, backend.ErrCorrupt) {
		return fmt.Errorf("%w: %w", err, explainCorruption(path, openErr))
	}
	return err
}
