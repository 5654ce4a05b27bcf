package stopped

import (
	"errors"
	"os"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/wal"
)

func TestLastWALDir(t *testing.T) {
	for record, want := range map[string]string{
		"default\n":      DefaultWALDir,
		"/wal disk\n":    "/wal disk",
		`D:\wal`:         `D:\wal`,
		`\\host\wal`:     `\\host\wal`,
		"def/ult\n":      "",
		"\x00\x00\x00\n": "",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(layout.LastWALDir.Path(dir), []byte(record), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := LastWALDir(vfs.OS(), dir); got != want {
			t.Errorf("%q: got %q, want %q", record, got, want)
		}
	}
}

// The log of member 1 starts after index 10, and has a put of "k" at index 11 and term 2.
func TestCheckParts(t *testing.T) {
	metadata, metadataErr := (&pb.Metadata{NodeID: new(uint64(1))}).MarshalVT()
	put, putErr := (&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}, Put: &pb.PutRequest{Key: []byte("k")}}).MarshalVT()
	path := layout.DB
	t.Chdir(t.TempDir())
	if err := errors.Join(metadataErr, putErr, os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	one, three := []uint64{1}, []uint64{1, 2, 3}
	for name, c := range map[string]struct {
		inLog, inDB []uint64 // voters
		index, term uint64   // of the database
		newestKey   string
		short, fits bool
	}{
		"alone, same last write":            {inLog: one, inDB: one, index: 11, term: 2, newestKey: "k", fits: true},
		"alone, other last write":           {inLog: one, inDB: one, index: 11, term: 2, newestKey: "x"},
		"with peers, other last write":      {inLog: three, inDB: three, index: 11, term: 2, newestKey: "x", fits: true},
		"ahead of a complete log":           {inLog: three, inDB: three, index: 20, term: 2},
		"copied later, in a later term":     {inLog: three, inDB: three, index: 20, term: 3, short: true, fits: true},
		"copied later, without this member": {inLog: three, inDB: []uint64{2, 3}, index: 20, term: 2, short: true},
		"copied later, without its peers":   {inLog: three, inDB: one, index: 20, term: 2, short: true},
		"alone, copied later":               {inLog: one, inDB: one, index: 20, term: 2, short: true, fits: true},
		"alone, copied in a later term":     {inLog: one, inDB: one, index: 20, term: 3, short: true},
		"alone, copied with new members":    {inLog: one, inDB: three, index: 20, term: 2, short: true},
	} {
		f := Files{Short: c.short, From: wal.Mark{Index: 10, Term: 2, ConfState: &raftpb.ConfState{Voters: c.inLog}}}
		f.Log = &wal.Contents{
			Metadata:  metadata,
			HardState: &raftpb.HardState{Term: new(uint64(2))},
			Entries:   []*raftpb.Entry{{Index: new(uint64(11)), Term: new(uint64(2)), Data: put}},
		}
		f.DB = Database{Path: path, Applied: backend.Applied{Index: c.index, Term: c.term}, Revision: 2}
		f.DB.newest = &mvccpb.KeyValue{Key: []byte(c.newestKey)}
		for _, id := range c.inDB {
			f.DB.Members = append(f.DB.Members, schema.Member{ID: id})
		}
		err := f.CheckParts(len(c.inLog) == 1)
		if _, mismatched := errors.AsType[*Mismatch](err); c.fits && err != nil || !c.fits && !mismatched {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
