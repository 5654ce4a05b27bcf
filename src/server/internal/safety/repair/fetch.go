package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/datadir"
)

// maxBadCopies is how often a database may arrive damaged. The sender verifies what it sends, so the fault is probably here.
const maxBadCopies = 3

var errStalled = errors.New("no data arrived in time")

// diskError is a failure of this member's disk during a download. Another peer would not help.
type diskError struct{ error }

func (e diskError) Unwrap() error { return e.error }

// fetch downloads a peer's database to path, and verifies it.
func (j *job) fetch(ctx context.Context, url, path string) (datadir.Fetched, error) {
	j.Logger.Info("downloading a database from a peer", zap.String("url", url))
	j.Tracker.Update(func(p *Progress) { p.Phase, p.WaitingFor, p.Source = Downloading, "", url })
	fetched, err := j.download(ctx, url, path)
	if err == nil {
		j.setPhase(Verifying)
		err = j.verify(fetched)
	}
	if err == nil {
		return fetched, nil
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fetched, &delay{waitingFor: forSpace, reason: err, pause: maxRetryInterval}
	}
	if failed, ok := errors.AsType[diskError](err); ok {
		return fetched, fmt.Errorf("member: save the database from a peer: %w", failed.error)
	}
	if found := damage.As(err); found != nil {
		err = fmt.Errorf("the downloaded database is damaged: %s", found.Err.Error())
		if j.badCopies++; j.badCopies >= maxBadCopies {
			return fetched, j.giveUp("%d downloaded databases were damaged too, so this machine's disk or memory is probably bad", j.badCopies)
		}
	}
	j.failures[url]++
	pause := min(time.Duration(j.failures[url]*j.failures[url])*retryInterval, maxRetryInterval)
	return fetched, &delay{waitingFor: forSource, reason: fmt.Errorf("%s: %w", url, err), pause: pause}
}

func (j *job) download(ctx context.Context, url, path string) (f datadir.Fetched, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout(j.Timeout), func() { cancel(errStalled) })
	defer stall.Stop()
	body, err := j.post(ctx, url, databasePath)
	if err != nil {
		return f, err
	}
	defer body.Close()
	h, err := readHeader(body)
	if err != nil {
		return f, err
	}
	f = datadir.Fetched{Path: path, Snapshot: new(raftpb.Snapshot), Term: h.Term}
	if err := proto.Unmarshal(h.Snapshot, f.Snapshot); err != nil {
		return f, err
	}
	if err := j.checkPosition(f.Snapshot.GetMetadata()); err != nil {
		return f, err
	}
	stall.Stop()
	return f, save(j.FS, path, timedReader{body, stall, stallTimeout(j.Timeout)}, h.Bytes, func(done int64) {
		j.Tracker.Update(func(p *Progress) { p.DoneBytes, p.TotalBytes = done, h.Bytes })
	})
}

// timedReader runs a timer only during its reads, so that a pause of this member's disk is not blamed on the peer.
type timedReader struct {
	r       io.Reader
	timer   *time.Timer
	timeout time.Duration
}

func (t timedReader) Read(p []byte) (int, error) {
	t.timer.Reset(t.timeout)
	defer t.timer.Stop()
	return t.r.Read(p)
}

// checkPosition repeats what the peer has checked, for the position that it has actually sent.
func (j *job) checkPosition(meta *raftpb.SnapshotMetadata) error {
	members := slices.Concat(meta.GetConfState().GetVoters(), meta.GetConfState().GetLearners())
	switch {
	case meta.GetIndex() < j.request.Index:
		return fmt.Errorf("its database is at raft index %d, but the WAL starts at index %d", meta.GetIndex(), j.request.Index)
	case j.request.History.Contradicts(meta.GetTerm(), meta.GetIndex()):
		return fmt.Errorf("its database contradicts this member's committed entries at raft index %d", meta.GetIndex())
	case !slices.Contains(members, j.request.MemberID):
		return errors.New("its database does not list this member")
	}
	return nil
}

// save writes size bytes to a file and syncs it. It reports its progress.
func save(fsys vfs.FS, path string, r io.Reader, size int64, progress func(doneBytes int64)) error {
	file, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return diskError{err}
	}
	defer file.Close() // Sync has reported any error
	w, buf := &vfs.WriteBehind{File: file}, make([]byte, chunkBytes)
	for done := int64(0); done < size; {
		progress(done)
		n, readErr := r.Read(buf[:min(size-done, chunkBytes)])
		if _, err := w.Write(buf[:n]); err != nil {
			return diskError{err}
		}
		if done += int64(n); readErr != nil && done < size {
			return fmt.Errorf("the download ended after %d of %d bytes: %w", done, size, readErr)
		}
	}
	progress(size)
	if err := file.Sync(); err != nil {
		return diskError{err}
	}
	return nil
}

// verify checks every page of a database, and that it is at the announced position.
func (j *job) verify(f datadir.Fetched) error {
	at, err := j.Loader.Verify(f.Path)
	meta := f.Snapshot.GetMetadata()
	if err == nil && (at.Index != meta.GetIndex() || at.Term != meta.GetTerm() && at.Term != 0) {
		return damage.Errorf(damage.Database, "it is at raft index %d and term %d instead of index %d and term %d",
			at.Index, at.Term, meta.GetIndex(), meta.GetTerm())
	}
	return err
}
