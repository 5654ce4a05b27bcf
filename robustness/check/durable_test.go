package check_test

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/server/embed"
	"quoin.dev/storage/wal"
)

// serve runs a member on a data directory for the duration of f.
func serve(t *testing.T, dir string, f func(ctx context.Context, conn *grpc.ClientConn)) {
	t.Helper()
	cfg := embed.Private(dir)
	cfg.ListenClientURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	server, err := embed.Start(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := server.Wait(ctx); err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(server.ClientAddrs()[0].String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	f(ctx, conn)
}

// The check reads the members' WALs: every acknowledged write must be in a majority of them.
func TestWritesThatAreNotOnMostDisksAreFound(t *testing.T) {
	run := t.TempDir()
	r := &history.Record{Loaded: time.Minute, Duration: time.Minute}
	write := func(value string) func(context.Context, *grpc.ClientConn) {
		return func(ctx context.Context, conn *grpc.ClientConn) {
			request := &pb.PutRequest{Key: []byte("k"), Value: []byte(value)}
			response, err := pb.NewKVClient(conn).Put(ctx, request)
			if err != nil {
				t.Fatal(err)
			}
			r.Operations = append(r.Operations, history.Operation{Member: "m0", Outcome: history.OK, Request: request, Response: response})
		}
	}
	copied := func(name string) history.End {
		if err := os.CopyFS(filepath.Join(run, name), os.DirFS(filepath.Join(run, "m0"))); err != nil {
			t.Fatal(err)
		}
		return history.End{Member: name, DataDir: name}
	}
	serve(t, filepath.Join(run, "m0"), write("first"))
	early := []history.End{copied("m1"), copied("m2")}
	serve(t, filepath.Join(run, "m0"), write("second"))
	own, late := history.End{Member: "m0", DataDir: "m0"}, copied("m3")

	o := check.Options{Dir: run}
	r.Ends = []history.End{own, early[0], late}
	if v := runCheck(t, "durable", r, o); !v.Passed() || !strings.Contains(v.Judged, "the WALs of 3 voting members") {
		t.Errorf("the second write is on two of three: %q, %q", texts(v), v.Judged)
	}
	r.Ends = []history.End{own, early[0], early[1]}
	v := runCheck(t, "durable", r, o)
	if len(v.Findings) != 1 || !strings.Contains(texts(v), "put k=second") || !strings.Contains(texts(v), "those of m0;") {
		t.Errorf("the second write is on one of three: %q", texts(v))
	}
	r.Operations = append(r.Operations, r.Operations[1]) // acknowledged twice, so the WALs need two entries
	r.Ends = []history.End{own, late, late}
	if v := runCheck(t, "durable", r, o); len(v.Findings) != 1 || !strings.Contains(texts(v), "those of none") {
		t.Errorf("the second write was done once: %q", texts(v))
	}
	r.Ends = []history.End{{Member: "m9", DataDir: "m9"}}
	if v := runCheck(t, "durable", r, o); len(v.Findings) == 0 || !strings.Contains(texts(v), "to be readable") {
		t.Errorf("there is no log: %q", texts(v))
	}
}

// A WAL that starts after a snapshot excuses only the writes that may precede it.
func TestTruncatedWALExcusesOnlyEarlierWrites(t *testing.T) {
	run := t.TempDir()
	g := gomega.NewWithT(t)
	w, err := wal.Create(filepath.Join(run, "m0", "member", "wal"), nil, wal.Options{})
	g.Expect(err).To(gomega.Succeed())
	entry := func(index uint64, key string) *raftpb.Entry {
		data, err := proto.Marshal(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}})
		g.Expect(err).To(gomega.Succeed())
		return &raftpb.Entry{Index: &index, Term: new(uint64(2)), Data: data}
	}
	g.Expect(errors.Join(
		w.AppendSnapshot(wal.Mark{Index: 100, Term: 2, ConfState: &raftpb.ConfState{Voters: []uint64{1}}}),
		w.Append(nil, []*raftpb.Entry{entry(101, "kept"), entry(102, "twice")}),
		w.Sync(), w.Close())).To(gomega.Succeed())
	for keys, lost := range map[string]bool{"missing kept": false, "kept missing": true, "kept missing kept": false, "twice kept twice": false} {
		r := &history.Record{Loaded: time.Minute, Duration: time.Minute, Ends: []history.End{{Member: "m0", DataDir: "m0"}}}
		for i, key := range strings.Fields(keys) {
			call := time.Duration(i) * time.Second
			r.Operations = append(r.Operations, history.Operation{
				Member: "m0", Outcome: history.OK, Call: call, Return: call + time.Millisecond,
				Request: &pb.PutRequest{Key: []byte(key)}, Response: &pb.PutResponse{Header: &pb.ResponseHeader{Revision: int64(2 + i)}},
			})
		}
		if v := runCheck(t, "durable", r, check.Options{Dir: run}); v.Passed() == lost {
			t.Errorf("puts of %s: findings %q, want a lost write: %t", keys, texts(v), lost)
		}
	}
}
