package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/mvcc"
	"quoin.dev/utl/internal/offline"
)

// keyPageBytes is the size at which Keys ends a page.
const keyPageBytes = 1 << 20

// Keys passes a member's current keys to emit, in order and in at least one page. o.DataDir is its data directory, or the directory
// in which a repair has set its files aside. The database may be behind the WAL, so Keys applies the committed entries to a temporary
// copy. Each header has the revision and the IDs. The warnings say why the keys may be older than the member's were.
func Keys(ctx context.Context, o Options, emit func(*pb.RangeResponse) error) (warnings []string, err error) {
	j := &job{Options: o, ctx: ctx}
	path, walDir := layout.DBPath(o.DataDir), layout.WALDir(o.DataDir)
	if !exists(path) {
		path, walDir = filepath.Join(o.DataDir, layout.DB), o.DataDir
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no database; specify a data directory, or a directory in its member/damaged, on this host", o.DataDir)
	}
	if err := j.openDatabase(path); err != nil {
		return nil, err
	}
	defer j.db.Close()
	j.WALDir = cmp.Or(o.WALDir, walDir)
	if j.log, err = j.readLog(); err != nil {
		return nil, err
	}
	switch {
	case j.WALDir == o.DataDir && len(j.log.spans) == 0: // a snapshot sets the database aside alone
		j.report.Damage = []string{o.DataDir + " has no WAL, so writes that the member had not flushed to the database are missing"}
	case j.log.ids.NodeID == nil && o.WALDir == "": // the database alone may lack the very write that differs
		return nil, fmt.Errorf("%s has no WAL; specify it with --wal-dir, or an empty directory to read the database alone", j.WALDir)
	}
	if j.scratchDir, err = os.MkdirTemp("", "quoin-keys-"); err != nil {
		return nil, err
	}
	defer os.RemoveAll(j.scratchDir)
	m, err := j.committedState(path)
	if err != nil {
		return nil, err
	}
	defer m.Close()
	_ = os.RemoveAll(j.scratchDir) // the file stays open, and a broken pipe ends the process without its deferred calls
	return j.report.Damage, j.emitKeys(m.KV, emit)
}

// committedState returns a copy of the database at path with the committed entries applied. A majority may have replaced the others.
func (j *job) committedState(path string) (*offline.Machine, error) {
	s, _, err := j.readDatabase()
	if err != nil {
		return nil, err
	}
	if s == nil || !s.complete() || !s.placed {
		return nil, fmt.Errorf("%s is damaged; see `quoinutl salvage --help`", path)
	}
	b, err := j.create(j.scratchFile(), s, math.MaxInt64, nil)
	if err != nil {
		return nil, err
	}
	m, err := offline.New(b, false)
	if err != nil {
		return nil, err
	}
	upTo := min(j.log.commit, j.log.reach(s.index))
	if upTo < j.log.commit {
		addf(&j.report.Damage, "the WAL lacks committed entries after index %d", upTo)
	}
	if err := j.entries(s.index, upTo, func(e *raftpb.Entry) error { return m.ApplyEntry(e, nil) }); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func (j *job) emitKeys(store *mvcc.Store, emit func(*pb.RangeResponse) error) error {
	header := &pb.ResponseHeader{ClusterId: j.log.ids.GetClusterID(), MemberId: j.log.ids.GetNodeID(), Revision: store.Revision()}
	page, size := &pb.RangeResponse{Header: header}, 0
	_, err := store.Range(j.ctx, []byte{0}, []byte{0}, mvcc.RangeOptions{}, func(encoded []byte) error {
		if size >= keyPageBytes {
			page.More = true
			if err := emit(page); err != nil {
				return err
			}
			page, size = &pb.RangeResponse{Header: header}, 0
		}
		kv := new(mvccpb.KeyValue)
		page.Kvs, size = append(page.Kvs, kv), size+len(encoded)
		return kv.UnmarshalVT(encoded)
	})
	if err != nil {
		return err
	}
	return emit(page)
}
