package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"go.etcd.io/raft/v3/raftpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/pkg/vfs/vfstest"
)

func entry(index, term uint64, data string) *raftpb.Entry {
	return &raftpb.Entry{Index: new(index), Term: new(term), Data: []byte(data)}
}

func entries(from, to, term uint64) []*raftpb.Entry {
	var out []*raftpb.Entry
	for i := from; i <= to; i++ {
		out = append(out, entry(i, term, fmt.Sprintf("entry %d of term %d", i, term)))
	}
	return out
}

func state(term, vote, commit uint64) *raftpb.HardState {
	return hardState{term, vote, commit}.message()
}

func mark(index, term uint64) Mark {
	return Mark{index, term, &raftpb.ConfState{Voters: []uint64{1}}}
}

// must stops the test at the first error.
func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func create(t testing.TB, fsys vfs.FS, o Options) *WAL {
	t.Helper()
	o.FS = fsys
	must(t, vfs.MkdirAll(fsys, "/member", 0o700))
	w, err := Create("/member/wal", []byte("metadata"), o)
	must(t, err)
	return w
}

func read(t testing.TB, fsys vfs.FS, from Mark) *Contents {
	t.Helper()
	c, err := Read("/member/wal", from, Options{FS: fsys})
	must(t, err)
	return c
}

func summary(c *Contents) string {
	out := fmt.Sprintf("%v", hardStateOf(c.HardState))
	for _, e := range c.Entries {
		out += fmt.Sprintf(" %d/%d", e.GetIndex(), e.GetTerm())
	}
	return out
}

// segmentNames returns the names in the log's directory.
func names(t testing.TB, fsys vfs.FS, dir string) []string {
	t.Helper()
	list, err := fsys.ReadDir(dir)
	must(t, err)
	var out []string
	for _, e := range list {
		out = append(out, e.Name())
	}
	return out
}

func overwrite(t testing.TB, fsys vfs.FS, name string, offset int64, data []byte) {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	must(t, err)
	_, err = f.WriteAt(data, offset)
	must(t, err, f.Close())
}

func writeFile(t testing.TB, fsys vfs.FS, path string, data []byte) {
	t.Helper()
	f, err := vfs.Create(fsys, path, filePerm)
	must(t, err)
	_, err = f.Write(data)
	must(t, err, f.Close())
}

// observed returns a logger and the messages that it has received.
func observed() (*zap.Logger, *observer.ObservedLogs) {
	core, logs := observer.New(zap.InfoLevel)
	return zap.New(core), logs
}

// strictFS injects faults, also into File.Stat. Its files use the freedom that package io gives them: Read returns little at a time,
// and a full ReadAt up to the end of the file returns io.EOF.
type strictFS struct {
	*vfstest.Fault
	open, writtenBytes atomic.Int64 // SyncedFile does not count as written
}

// newStrictFS fails the test if a file is still open at its end.
func newStrictFS(t *testing.T, next vfs.FS, rules ...vfstest.Rule) *strictFS {
	s := &strictFS{Fault: vfstest.NewFault(next, rules...)}
	t.Cleanup(func() {
		if n := s.open.Load(); n != 0 {
			t.Errorf("%d files are still open, with the faults %+v", n, rules)
		}
	})
	return s
}

// count counts the operations of one kind from now on.
func (s *strictFS) count(op vfstest.Op, name string) *atomic.Int64 {
	var n atomic.Int64
	s.Add(vfstest.Rule{Op: op, Name: name, Do: func() { n.Add(1) }})
	return &n
}

func (s *strictFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.Fault.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	s.open.Add(1)
	return strictFile{f, s}, nil
}

type strictFile struct {
	vfs.File
	fsys *strictFS
}

func (f strictFile) Read(p []byte) (int, error) { return f.File.Read(p[:min(len(p), 300)]) }

func (f strictFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	if info, _ := f.File.Stat(); err == nil && at+int64(n) == info.Size() {
		err = io.EOF
	}
	return n, err
}

func (f strictFile) WriteAt(p []byte, at int64) (int, error) {
	if filepath.Base(f.Name()) != SyncedFile {
		f.fsys.writtenBytes.Add(int64(len(p)))
	}
	return f.File.WriteAt(p, at)
}

func (f strictFile) Stat() (fs.FileInfo, error) {
	if _, err := f.fsys.Stat(f.Name()); errors.Is(err, errDisk) {
		return nil, err
	}
	return f.File.Stat()
}

func (f strictFile) Close() error {
	f.fsys.open.Add(-1)
	return f.File.Close()
}

// expectEachFailure fails each operation that matches op and name in turn, on a copy of mem. run must report that failure, and close
// its files. It returns how many operations match.
func expectEachFailure(t *testing.T, mem *vfstest.Mem, op vfstest.Op, name string, run func(vfs.FS) error) int {
	t.Helper()
	for skip := 0; ; skip++ {
		var failed atomic.Bool
		rule := vfstest.Rule{Op: op, Name: name, Skip: skip, Times: 1, Err: errDisk, Do: func() { failed.Store(true) }}
		err := run(newStrictFS(t, afterKill(mem), rule))
		switch {
		case !failed.Load() && skip == 0:
			t.Fatalf("there is no %s of %q", op, name)
		case !failed.Load():
			return skip
		case !errors.Is(err, errDisk):
			t.Errorf("the failure of %s %d of %q was reported as %v", op, skip, name, err)
		}
	}
}

// logStart returns an encoder with the records that Create writes.
func logStart(t testing.TB) *encoder {
	data, err := Mark{}.marshal()
	must(t, err)
	enc := segmentStart(0, "metadata")
	enc.record(typeSnapshot, data)
	return enc
}

// segmentStart returns an encoder with the header records of a segment that continues a checksum.
func segmentStart(crc uint32, metadata string) *encoder {
	enc := &encoder{crc: crc}
	enc.checksum()
	enc.record(typeMetadata, []byte(metadata))
	return enc
}

// logOf returns a log without a SyncedFile. Segment i is at segmentPath(dir, i, i).
func logOf(t testing.TB, segments ...[]byte) *vfstest.Mem {
	mem := vfstest.NewMem()
	must(t, mem.MkdirAll("/member/wal", dirPerm))
	for i, data := range segments {
		writeFile(t, mem, segmentPath("/member/wal", uint64(i), uint64(i)), data)
	}
	return afterKill(mem)
}

// reopen opens and closes a log.
func reopen(fsys vfs.FS) error {
	w, _, err := Open("/member/wal", Mark{}, Options{FS: fsys, SegmentBytes: 4096})
	if err != nil {
		return err
	}
	return w.Close()
}

// readers are the functions that read a whole log without opening it.
var readers = map[string]func(vfs.FS) error{
	"Read": func(fsys vfs.FS) error {
		_, err := Read("/member/wal", Mark{}, Options{FS: fsys})
		return err
	},
	"ReadPreview": func(fsys vfs.FS) error {
		_, err := ReadPreview("/member/wal", Mark{}, Options{FS: fsys})
		return err
	},
	"Marks": func(fsys vfs.FS) error {
		_, err := Marks("/member/wal", Options{FS: fsys})
		return err
	},
	"Records": func(fsys vfs.FS) error {
		_, err := Records("/member/wal", Options{FS: fsys}, func(Record) error { return nil })
		return err
	},
}
