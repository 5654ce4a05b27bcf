// Package aside keeps the files that repairs have replaced, within a space limit, and limits how often a member is repaired.
//
// Each repair has one directory in member/damaged, named after its time and kind. The directories are also the record of recent
// repairs, so they outlive the files in them. The files of an outvoted member stay until an operator acknowledges the repair.
package aside

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/volume"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
)

const (
	// window is the period in which repairs count toward the limit.
	window = 24 * time.Hour
	// maxKeptBytes bounds the files of finished repairs. They never take more than the disk has free, either.
	maxKeptBytes = 2 << 30

	timeLayout        = "20060102T150405.000000000Z"
	dirMode, fileMode = 0o700, 0o600
)

// Store is the set-aside files of one member. Its methods may be called from any goroutine.
type Store struct {
	fsys       vfs.FS
	path       string
	maxRepairs uint
	logger     *zap.Logger
	keptBytes  int64

	settling sync.Mutex // held, also across I/O, by the methods that may run while the member does
}

// New returns the Store in a member's directory. It creates nothing. maxRepairs is --max-repairs.
func New(fsys vfs.FS, memberDir string, maxRepairs uint, logger *zap.Logger) *Store {
	return &Store{fsys: fsys, path: filepath.Join(memberDir, layout.Damaged), maxRepairs: maxRepairs, logger: logger, keptBytes: maxKeptBytes}
}

// Set is the directory of one repair.
type Set struct {
	FS    vfs.FS // holds Path
	Path  string
	begun time.Time
	kind  damage.Kind
	// unacknowledged means that the set records outvoted data, and awaits an operator. held means that its files must stay meanwhile.
	unacknowledged, held bool
}

// sets lists the repairs, oldest first. It ignores anything else that is in the directory.
func (s *Store) sets() (list []Set) {
	entries, _ := s.fsys.ReadDir(s.path) // Begin reports a directory that cannot be used
	held := 0
	for _, e := range entries {
		stamp, kind, _ := strings.Cut(e.Name(), "-")
		begun, err := time.Parse(timeLayout, stamp)
		if err != nil || !e.IsDir() {
			continue
		}
		set := Set{FS: s.fsys, Path: filepath.Join(s.path, e.Name()), begun: begun}
		finding, err := layout.Finding.Read(s.fsys, set.Path)
		set.kind = KindOf(string(finding), damage.Kind(kind))
		set.unacknowledged = set.kind == damage.Outvoted && !errors.Is(err, fs.ErrNotExist)
		if set.unacknowledged && held < maxHeld {
			set.held = true
			held++
		}
		list = append(list, set)
	}
	return list
}

func (s Set) finished() bool { return layout.Finished.Exists(s.FS, s.Path) }

// recent tolerates a clock that was set back.
func (s Set) recent() bool { return time.Since(s.begun).Abs() < window }

// Admit returns nil if --max-repairs allows another repair. Otherwise it returns e with the reason before its next step.
func (s *Store) Admit(e *damage.Error) error {
	repairs := uint(0)
	for _, set := range s.sets() {
		if set.recent() && set.finished() {
			repairs++
		}
	}
	if repairs < s.maxRepairs {
		return nil
	}
	var reason string
	switch {
	case s.maxRepairs == 0:
		reason = "Automatic repair is off because --max-repairs is 0"
	case e.Kind == damage.Outvoted:
		reason = fmt.Sprintf("The repairs of the last 24 hours (see %s) have reached --max-repairs=%d. "+
			"Find out why the data differs, or raise the limit", s.path, s.maxRepairs)
	default:
		reason = fmt.Sprintf("The disk is probably bad: the repairs of the last 24 hours (see %s) have reached --max-repairs=%d. "+
			"Replace the disk, or raise the limit", s.path, s.maxRepairs)
	}
	refused := *e
	refused.NextStep = strings.TrimSuffix(reason+". "+e.NextStep, ". ")
	return &refused
}

// Begin returns the directory for a repair. A repair that was interrupted continues in its own, and so counts once.
func (s *Store) Begin(kind damage.Kind, finding string) (Set, error) {
	set := s.setFor(KindOf(finding, kind))
	if layout.Finding.Exists(s.fsys, set.Path) {
		return set, nil
	}
	err := vfs.MkdirAll(s.fsys, set.Path, dirMode)
	if err == nil {
		err = layout.Finding.Write(s.fsys, set.Path, []byte(finding+"\n"))
	}
	if err != nil {
		return Set{}, fmt.Errorf("member: create a directory for damaged files: %w", err)
	}
	return set, nil
}

// setFor returns the unfinished repair of a kind, or names a new one.
func (s *Store) setFor(kind damage.Kind) Set {
	sets, begun := s.sets(), time.Now().UTC()
	for _, set := range sets {
		if set.kind == kind && !set.finished() {
			return set
		}
		if set.begun.Equal(begun) {
			begun = begun.Add(time.Nanosecond)
		}
	}
	return Set{FS: s.fsys, Path: filepath.Join(s.path, begun.Format(timeLayout)+"-"+string(kind)), begun: begun, kind: kind}
}

// Finish counts the repair, and allows its files to be deleted.
func (s Set) Finish() error {
	if err := layout.Finished.Write(s.FS, s.Path, nil); err != nil {
		return fmt.Errorf("member: record a repair: %w", err)
	}
	return nil
}

// Keep sets aside files that the member no longer needs, and counts that as a repair. WAL segments must be the oldest ones,
// in order, so that a crash leaves no gap. It does not check the limit; Admit does.
func (s *Store) Keep(e *damage.Error, fsys vfs.FS, paths ...string) error {
	s.settling.Lock()
	defer s.settling.Unlock()
	set, err := s.Begin(e.Kind, e.Finding())
	if err != nil {
		return err
	}
	if err := set.Move(fsys, paths...); err != nil {
		return err
	}
	if e.Kind == damage.WAL {
		s.logger.Warn("moved damaged WAL segments that are no longer needed aside; check the disk",
			zap.String("finding", e.Finding()), zap.String("dir", set.Path))
	}
	if err := set.Finish(); err != nil {
		return err
	}
	s.prune(s.limit())
	return nil
}

// Settle finishes all repairs and applies the space limit. Call it once the member is part of a quorum.
func (s *Store) Settle() {
	s.settling.Lock()
	defer s.settling.Unlock()
	sets := s.sets()
	for _, set := range sets {
		if set.finished() {
			continue
		}
		if err := set.Finish(); err != nil {
			s.logger.Warn("failed to record a repair", zap.Error(err))
		}
	}
	if len(sets) > 0 {
		s.prune(s.limit())
	}
}

// MakeRoom returns an error unless the disk has the given free space. If necessary it deletes the files of finished repairs,
// unless they are held.
func (s *Store) MakeRoom(bytes int64) error {
	dir := filepath.Dir(s.path)
	free, err := backend.FreeBytes(dir)
	if err == nil && free < bytes {
		s.prune(0)
		free, err = backend.FreeBytes(dir)
	}
	if err == nil && free < bytes { // where the space is unknown, a write will tell
		return fmt.Errorf("the repair needs %d free bytes in %s, but there are %d%s", bytes, dir, free, s.describeHeld())
	}
	return nil
}

// Dispensable lists the files of finished repairs, oldest first, except outvoted data that awaits an operator.
func (s *Store) Dispensable() (list []volume.File) {
	for _, set := range s.sets() {
		if paths, bytes := set.files(); len(paths) > 0 && set.finished() && !set.unacknowledged {
			release := func() error {
				s.settling.Lock()
				defer s.settling.Unlock()
				return set.remove(paths)
			}
			list = append(list, volume.File{What: "files that a repair has replaced", Path: set.Path, Bytes: bytes, Release: release})
		}
	}
	return list
}

func (s *Store) limit() int64 {
	if free, err := backend.FreeBytes(s.path); err == nil {
		return min(s.keptBytes, free)
	}
	return s.keptBytes
}

// prune keeps the files of the newest finished repairs that fit in limitBytes, and those that are held.
func (s *Store) prune(limitBytes int64) {
	for _, set := range slices.Backward(s.sets()) {
		if !set.finished() || set.held {
			continue
		}
		paths, bytes := set.files()
		if len(paths) > 0 && bytes <= limitBytes {
			limitBytes -= bytes
			continue
		}
		if err := set.remove(paths); err != nil {
			s.logger.Warn("failed to delete the damaged files of a finished repair", zap.Error(err))
		} else if len(paths) > 0 && set.unacknowledged {
			s.logger.Warn("deleted outvoted data for lack of space; earlier repairs are not acknowledged", zap.String("dir", set.Path))
		} else if len(paths) > 0 {
			s.logger.Info("deleted the damaged files of a finished repair", zap.String("dir", set.Path), zap.Int64("bytes", bytes))
		}
	}
}

// files lists what was set aside.
func (s Set) files() (paths []string, bytes int64) {
	entries, _ := s.FS.ReadDir(s.Path)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && e.Name() != string(layout.Finding) && e.Name() != string(layout.Finished) {
			paths, bytes = append(paths, filepath.Join(s.Path, e.Name())), bytes+info.Size()
		}
	}
	return paths, bytes
}

// remove deletes files, and the whole directory once it is neither counted nor reported.
func (s Set) remove(paths []string) (err error) {
	if !s.recent() && !s.unacknowledged {
		return s.FS.RemoveAll(s.Path)
	}
	for _, path := range paths {
		if failed := s.FS.Remove(path); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
