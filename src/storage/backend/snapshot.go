package backend

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/meter"
)

// Snapshot reads a consistent copy of the file, as of the last flush.
//
// bbolt cannot reuse the pages that a snapshot pins, so a slow reader could make the file grow without bound. Copying the pages
// up front would delay every reader and double the disk usage. So a Snapshot reads from the database until the file has grown
// past a threshold. It then spills the unread part to an unlinked temporary file, at disk speed, and releases the pages.
//
//	spillFile == nil: the transaction is open, and reads come from the database
//	spillFile != nil: the bytes from spillOffset on come from spillFile
//
// The copy has checksums, and Read returns a damage.Error instead of a page that fails its own.
//
// Read must be called from one goroutine. A member that needs the disk space ends the snapshot; see Held.
type Snapshot struct {
	b            *Backend
	opened       time.Time
	size         int64
	applied      Applied
	spillAtBytes int64     // file size above which the snapshot spills
	pacer        *Pacer    // of Read
	nextRead     time.Time // the end of its pause, which the caller may spend on sending

	sentBytes atomic.Int64 // at, for those who must not wait for a read
	task      *meter.Task

	spillOnce sync.Once // starts the spill
	end       sync.Once

	mu          sync.Mutex // guards the fields below
	tx          *readTx    // nil once the pages are released
	at          int64
	spillFile   *os.File
	spillOffset int64
	download    bool  // see MarkDownload
	counted     bool  // in Backend.spilledDownloads
	err         error // set if the spill or Get failed, and by Held.Release
	closed      bool
}

// minSnapshotSlack is how much a small file may grow before a Snapshot spills. A large file may grow by an eighth.
const minSnapshotSlack = 64 << 20

// maxSpilledDownloads bounds the open files that slow clients take.
const maxSpilledDownloads = 16

// Snapshot flushes the committed batches and then opens a snapshot of the file. The caller must close it.
func (b *Backend) Snapshot() (*Snapshot, error) {
	if err := b.FlushBatches(); err != nil {
		return nil, err
	}
	v, err := b.fileView()
	if err != nil {
		return nil, err
	}
	return b.snapshotOf(v)
}

// snapshotOf turns a view of the file into a Snapshot.
func (b *Backend) snapshotOf(v *View) (*Snapshot, error) {
	applied, err := v.Applied()
	if err != nil {
		v.Close()
		return nil, cmp.Or(v.Err(), corruptError(b.o.Path, err))
	}
	s := &Snapshot{b: b, opened: time.Now(), tx: v.tx, size: v.tx.tx.Size(), applied: applied} // takes over the view's reference
	s.pacer = newPacer(b.clientLoad)
	s.task = b.o.Meter.Tasks.Begin("snapshot transfer", meter.Bytes, func() (int64, int64) { return s.sentBytes.Load(), s.size })
	s.spillAtBytes = s.size + b.o.SnapshotSlackBytes
	if b.o.SnapshotSlackBytes == 0 {
		s.spillAtBytes = s.size + max(s.size/8, minSnapshotSlack)
	}
	b.mu.Lock()
	b.snapshots[s] = struct{}{}
	if b.cur == nil {
		b.spillSnapshots(math.MaxInt64) // a remap or a swap began after the view was opened, and waits for it
	}
	b.mu.Unlock()
	b.o.Transfers.add(s)
	return s, nil
}

// MarkDownload reports that a client reads the snapshot, not a peer. It then fails rather than spill into the disk space or the file
// descriptors that others need.
func (s *Snapshot) MarkDownload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.download = true
}

// Size is the number of bytes that Read gives.
func (s *Snapshot) Size() int64 { return s.size }

// Applied is the consistent index of the snapshot.
func (s *Snapshot) Applied() Applied { return s.applied }

// Get reads a row of one of the small buckets from the snapshot. Call it before the first Read.
func (s *Snapshot) Get(bucket Bucket, key []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tx == nil {
		return nil
	}
	found, value, err := s.tx.pages.Seek(s.tx.buckets[bucket], key)
	if s.err = cmp.Or(s.err, s.b.checked(err)); !bytes.Equal(found, key) {
		return nil
	}
	return bytes.Clone(value) // the pages may be released at any time
}

// Read implements io.Reader: a whole database file.
func (s *Snapshot) Read(p []byte) (int, error) {
	time.Sleep(time.Until(s.nextRead))
	begun := time.Now()
	n, err := s.read(p)
	s.sentBytes.Add(int64(n))
	s.nextRead = time.Now().Add(s.pacer.Pause(begun))
	return n, err
}

func (s *Snapshot) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.err != nil:
		return 0, s.err
	case s.closed:
		return 0, os.ErrClosed
	case s.at == s.size:
		return 0, io.EOF
	}
	n, err := s.readAt(p[:min(int64(len(p)), s.size-s.at)], s.at)
	s.at += int64(n)
	if err != nil {
		return n, fmt.Errorf("read the snapshot of %s: %w", s.b.o.Path, err)
	}
	return n, nil
}

// readAt reads a range that lies within the snapshot. The caller holds mu.
func (s *Snapshot) readAt(p []byte, at int64) (int, error) {
	if s.spillFile != nil {
		return io.ReadFull(io.NewSectionReader(s.spillFile, at-s.spillOffset, int64(len(p))), p)
	}
	n, err := s.tx.pages.ReadAt(p, at)
	return n, s.b.checked(err)
}

// Close releases the snapshot. It is idempotent.
func (s *Snapshot) Close() error {
	err := error(nil)
	s.end.Do(func() {
		s.b.o.Meter.Snapshot.Since(s.opened)
		s.task.End()
		s.b.o.Transfers.remove(s)
		s.spillOnce.Do(func() {}) // prevents a spill from starting
		s.mu.Lock()
		s.closed = true
		s.uncount()
		s.free()
		spillFile := s.spillFile
		s.mu.Unlock()
		if spillFile != nil {
			err = s.b.removeUnnamed(spillFile)
		}
	})
	return err
}

// uncount lets another download spill. The caller holds mu.
func (s *Snapshot) uncount() {
	if s.counted {
		s.counted = false
		s.b.spilledDownloads.Add(-1)
	}
}

// free releases the pinned pages. The caller holds mu, and must not wait: in a replaced file, a rollback ends only after the last reader.
func (s *Snapshot) free() {
	if s.tx == nil {
		return
	}
	s.tx.releaseWithoutWaiting()
	s.tx = nil
	s.b.mu.Lock()
	delete(s.b.snapshots, s)
	s.b.mu.Unlock()
}

// spillSnapshots starts to spill every snapshot whose threshold is below the given file size. The caller holds b.mu.
func (b *Backend) spillSnapshots(size int64) {
	for s := range b.snapshots {
		if size > s.spillAtBytes {
			s.spillOnce.Do(func() { go s.spill() })
		}
	}
}

// spill copies the unread part to a temporary file and releases the pages. Reads continue meanwhile.
func (s *Snapshot) spill() {
	s.mu.Lock()
	if s.tx == nil {
		s.mu.Unlock()
		return
	}
	from := s.at
	var downloads int64
	if s.counted = s.download; s.counted {
		downloads = s.b.spilledDownloads.Add(1)
	}
	pages := s.tx
	pages.refs.Add(1) // keeps the pages pinned across a concurrent Close
	s.mu.Unlock()
	spillFile, err := s.copyRest(pages.pages, from, downloads)
	pages.releaseWithoutWaiting()
	if err = s.b.checked(err); err != nil && damage.As(err) == nil {
		err = fmt.Errorf("the snapshot of %s is being read slowly, and buffering the rest on disk failed: %w; "+
			"free up disk space, or use a faster connection", s.b.o.Path, err)
		s.b.o.Logger.Warn("aborted a snapshot transfer", zap.Error(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		if spillFile != nil {
			_ = s.b.removeUnnamed(spillFile) // it was never read
		}
		return
	}
	s.spillFile, s.spillOffset, s.err = spillFile, from, cmp.Or(s.err, err)
	if err != nil {
		s.uncount()
	}
	s.free()
}

// copyRest returns a temporary file with the bytes that start at offset from, or nil if the snapshot was closed meanwhile.
// downloads is the number of spilled downloads including this one, or 0 if this is not a download.
func (s *Snapshot) copyRest(file io.ReaderAt, from, downloads int64) (*os.File, error) {
	if downloads > maxSpilledDownloads {
		return nil, fmt.Errorf("%d other downloads are buffered already", maxSpilledDownloads)
	}
	at, needBytes := from, s.size-from
	unwrittenBytes := s.b.spillBytes.Add(needBytes)
	unreserve := sync.OnceFunc(func() { s.b.spillBytes.Add(at - s.size) })
	defer unreserve()
	if downloads > 0 {
		needBytes = unwrittenBytes
	}
	if downloads > 1 {
		needBytes += s.size // stays free for a peer's transfer
	}
	if err := s.b.o.checkFreeSpace(needBytes, 0); err != nil {
		return nil, err
	}
	spillFile, err := s.b.createUnnamed()
	if err != nil {
		return nil, err
	}
	// The file grows until the spill ends, and a remap may be waiting for it. So it takes short steps, but does not pause.
	pacer := newPacer(s.b.clientLoad)
	for at < s.size && err == nil && !s.isClosed() {
		// Spills that began later take the same space. Downloads count them, so they give way before a peer's transfer does.
		if unwrittenBytes = s.size - at; downloads > 0 {
			unwrittenBytes = s.b.spillBytes.Load()
		}
		if err = s.b.o.checkFreeSpace(at-from+unwrittenBytes, at-from); err != nil {
			break
		}
		step := min(pacer.StepBytes(), s.size-at)
		if _, err = io.Copy(spillFile, io.NewSectionReader(file, at, step)); err == nil {
			err = spillFile.Sync()
		}
		at += step
		s.b.spillBytes.Add(-step)
	}
	if at < s.size || err != nil {
		unreserve() // the removal is paced
		return nil, errors.Join(err, s.b.removeUnnamed(spillFile))
	}
	return spillFile, nil
}

func (s *Snapshot) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}
