package stopped

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/wal"
)

// DefaultWALDir is recorded instead of a path, because the default moves with the data directory.
const DefaultWALDir = "default"

// absolutePath matches on every operating system, since the member may have run on another one.
var absolutePath = regexp.MustCompile(`^(/|\\\\|[A-Za-z]:[/\\])`)

// LastWALDir returns where the member had its WAL at its last start: DefaultWALDir or an absolute path. It returns "" if the record is
// missing, as after etcd, or holds neither. Otherwise a damaged record would look like a changed flag.
func LastWALDir(fsys vfs.FS, memberDir string) string {
	data, _ := layout.LastWALDir.Read(fsys, memberDir) // an unreadable record counts as a missing one
	if last := strings.TrimSpace(string(data)); last == DefaultWALDir || absolutePath.MatchString(last) {
		return last
	}
	return ""
}

// OtherLog returns the default WAL directory if it holds a log and --wal-dir names another directory. A restore without --wal-dir
// puts its log there.
func (f *Files) OtherLog() string {
	dir := filepath.Join(filepath.Dir(f.SnapDir), layout.WAL)
	other, err := os.Stat(dir)
	if err != nil || LastWritten(dir).IsZero() {
		return ""
	}
	if own, err := os.Stat(f.WALDir); err == nil && os.SameFile(own, other) {
		return ""
	}
	return dir
}

// otherLogIsNewer tells the log of a second restore from the original of a log that was copied to --wal-dir.
func (f *Files) otherLogIsNewer() bool {
	other, own := f.OtherLog(), LastWritten(f.WALDir)
	return other != "" && !own.IsZero() && LastWritten(other).After(own)
}

// MentionOtherLog returns a remark about OtherLog for a message, or "".
func (f *Files) MentionOtherLog() string {
	if other := f.OtherLog(); other != "" {
		return fmt.Sprintf(" (there is another WAL in %s)", other)
	}
	return ""
}

// NewestSegment returns the path of the newest segment in dir, or "" if there is none.
func NewestSegment(dir string) string {
	entries, _ := os.ReadDir(dir)
	for _, e := range slices.Backward(entries) {
		if wal.IsSegment(e.Name()) {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}

// LastWritten returns the modification time of the newest segment in dir, or zero if there is none.
func LastWritten(dir string) time.Time {
	info, err := os.Stat(NewestSegment(dir))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
