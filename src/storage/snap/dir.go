// Package snap keeps raft snapshots as files: .snap with the raft snapshot, and .snap.db with a store received from the leader.
package snap

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/snappb"
	"quoin.dev/storage/wal"
)

var (
	// ErrNone reports that no usable snapshot is there.
	ErrNone = errors.New("snap: no snapshot")
	// ErrNoDB reports that no store was received for a snapshot.
	ErrNoDB = errors.New("snap: no database file for the snapshot")
	// ErrDamaged reports a .snap file whose content does not match its checksum.
	ErrDamaged = errors.New("snap: damaged snapshot file")
)

const (
	dirPerm  fs.FileMode = 0o700
	filePerm fs.FileMode = 0o666 // before the umask, as in etcd
	dbPerm   fs.FileMode = 0o600

	// maxFileBytes bounds the .snap file that is read into memory; it holds membership only, some kilobytes.
	maxFileBytes = 512 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Options of a directory of snapshots. The zero value works.
type Options struct {
	FS       vfs.FS      // default: the OS file system
	Logger   *zap.Logger // default: none
	Meter    *Meter      // default: metrics are discarded
	Verifier Verifier    // default: every database is accepted
}

// Verifier checks a received database before it gets its name.
type Verifier interface {
	Verify(path string) error
}

// Dir is the snap directory of a member. Its methods may be called from any goroutine.
type Dir struct {
	path     string
	fsys     vfs.FS
	logger   *zap.Logger
	meter    *Meter
	verifier Verifier      // may be nil
	temps    atomic.Uint64 // temporary files named so far
}

// Open returns the directory and creates it when it is missing.
func Open(path string, o Options) (*Dir, error) {
	d := &Dir{path: path, fsys: o.FS, logger: o.Logger, meter: o.Meter, verifier: o.Verifier}
	if d.fsys == nil {
		d.fsys = vfs.OS()
	}
	if d.logger == nil {
		d.logger = zap.NewNop()
	}
	if d.meter == nil {
		d.meter = NewMeter()
	}
	if err := vfs.MkdirAll(d.fsys, path, dirPerm); err != nil {
		return nil, fmt.Errorf("snap: %w", err)
	}
	return d, nil
}

// tempName returns a name that no other writer uses: a leader may send a snapshot again while the first attempt hangs.
func (d *Dir) tempName(name string) string {
	return filepath.Join(d.path, fmt.Sprintf("%s-%d-%s.part", tempPrefix, d.temps.Add(1), name))
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// Save writes a raft snapshot atomically and durably. Call it before writing the snapshot record to the WAL.
func (d *Dir) Save(s *raftpb.Snapshot) error {
	if raft.IsEmptySnap(s) {
		return errors.New("snap: cannot save an empty snapshot")
	}
	begun := time.Now()
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(s)
	if err != nil {
		return fmt.Errorf("snap: encode: %w", err)
	}
	file, err := (&snappb.Snapshot{Crc: new(crc32.Checksum(data, castagnoli)), Data: data}).MarshalVT()
	if err != nil {
		return fmt.Errorf("snap: encode: %w", err)
	}
	d.meter.Encode.Since(begun)
	var written time.Time
	name := snapName(s.GetMetadata().GetTerm(), s.GetMetadata().GetIndex())
	err = vfs.WriteFile(d.fsys, filepath.Join(d.path, name), d.tempName(name), filePerm, func(w io.Writer) error {
		_, err := w.Write(file)
		written = time.Now()
		return err
	})
	if err != nil {
		return fmt.Errorf("snap: save: %w", err)
	}
	d.meter.Fsync.Since(written)
	d.meter.Save.Since(begun)
	return nil
}

// Load returns the newest readable snapshot that matches one of marks, the WAL's valid snapshot records. It renames a damaged
// file to *.broken and tries an older one. It returns ErrNone if no snapshot matches.
func (d *Dir) Load(marks []wal.Mark) (*raftpb.Snapshot, error) {
	names, err := d.list(parseSnapName)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Backward(names) {
		s, err := ReadFile(d.fsys, filepath.Join(d.path, name))
		if errors.Is(err, ErrDamaged) {
			if err := d.renameBroken(name, err); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(marks, func(m wal.Mark) bool {
			return m.Index == s.GetMetadata().GetIndex() && m.Term == s.GetMetadata().GetTerm()
		}) {
			return s, nil
		}
	}
	return nil, ErrNone
}

func (d *Dir) renameBroken(name string, reason error) error {
	from := filepath.Join(d.path, name)
	d.logger.Warn("moved a damaged snapshot file aside; check the disk", zap.String("path", from), zap.Error(reason))
	if err := d.fsys.Rename(from, from+brokenSuffix); err != nil {
		return fmt.Errorf("snap: move a damaged file aside: %w", err)
	}
	return nil
}

// ReadFile returns the raft snapshot in a .snap file. If the content is invalid or unreadable, the error wraps ErrDamaged.
func ReadFile(fsys vfs.FS, name string) (*raftpb.Snapshot, error) {
	info, err := fsys.Stat(name)
	if err != nil {
		return nil, fmt.Errorf("snap: %w", err)
	}
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%w: %s has %d bytes", ErrDamaged, name, info.Size())
	}
	file, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, syscall.EIO) {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("snap: %w", err)
	}
	s, err := decode(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, name, err)
	}
	return s, nil
}

func decode(file []byte) (*raftpb.Snapshot, error) {
	var frame snappb.Snapshot
	if err := frame.UnmarshalVT(file); err != nil {
		return nil, err
	}
	if frame.GetCrc() == 0 || len(frame.GetData()) == 0 {
		return nil, errors.New("no checksum or no data")
	}
	if crc := crc32.Checksum(frame.GetData(), castagnoli); crc != frame.GetCrc() {
		return nil, fmt.Errorf("checksum mismatch: computed %08x, stored %08x", crc, frame.GetCrc())
	}
	s := new(raftpb.Snapshot)
	if err := proto.Unmarshal(frame.GetData(), s); err != nil {
		return nil, err
	}
	if raft.IsEmptySnap(s) {
		return nil, errors.New("the snapshot has no raft index") // it would be mistaken for the start of the log
	}
	return s, nil
}
