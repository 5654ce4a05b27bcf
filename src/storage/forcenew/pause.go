package forcenew

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"quoin.dev/pkg/vfs"

	"quoin.dev/storage/layout"
)

// pauseAttempts and pauseRetry outlast the moment for which Paused holds the lock.
const pauseAttempts, pauseRetry = 20, 10 * time.Millisecond

// Pause asks the member in a data directory to stop until the result is closed. Only a member with --initial-cluster-state=auto complies.
// The caller must still wait for the locks of the member's files.
//
// A member in a container cannot be stopped without ending the container, in which the recovery has to run. The request is a file lock,
// which ends with the process that holds it, so no member stays paused.
func Pause(dataDir string) (io.Closer, error) {
	path := filepath.Join(dataDir, layout.Pause)
	f, err := vfs.OS().OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	_ = os.Chmod(path, 0o666) // root may create it for a member of another user; the directory is private
	for range pauseAttempts {
		if err = f.TryLock(); !errors.Is(err, vfs.ErrLocked) {
			break
		}
		time.Sleep(pauseRetry)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Paused reports whether a process holds the result of Pause.
func Paused(dataDir string) bool {
	f, err := vfs.Lock(vfs.OS(), filepath.Join(dataDir, layout.Pause))
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return errors.Is(err, vfs.ErrLocked)
}
