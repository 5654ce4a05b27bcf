package interop

import (
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/quoin/e2e/interop/lab"
)

// TestSalvagedDirectoryStarts salvages a single member twice, first without and then with a loss. Both servers start from each result.
func TestSalvagedDirectoryStarts(t *testing.T) {
	t.Parallel()
	m := lab.StartOne(t, lab.Quoin, "--snapshot-count=40")
	w := newWriter(seed(t))
	w.write(t, m, 60)
	victim := &pb.PutRequest{Key: []byte("victim"), Value: []byte("this-was-right")}
	before := must[*pb.PutResponse](t)(pb.NewKVClient(m.Conn(t)).Put(deadline(t), victim)).Header
	written := readState(t, m, w.compacted)
	m.Stop(t)
	salvage := func(wantExit int) {
		t.Helper()
		old := m.Dir + ".old"
		check(t, os.RemoveAll(old))
		check(t, os.Rename(m.Dir, old))
		if o := lab.Run(t, "quoinutl", "", "salvage", "--data-dir", old, "--output-dir", m.Dir); o.Exit != wantExit {
			t.Fatalf("exit code %d, want %d:\n%s%s", o.Exit, wantExit, o.Stdout, o.Stderr)
		}
	}

	damage(t, m, "victim", "this-was-right", "this-was-wrong")
	salvage(0)
	for _, kind := range []lab.Kind{lab.Etcd, lab.Quoin} {
		m.Start(t, kind)
		expectState(t, m, written)
		m.Stop(t)
	}

	check(t, os.RemoveAll(filepath.Join(m.Dir, "member", "wal")))
	salvage(3)
	for _, kind := range []lab.Kind{lab.Quoin, lab.Etcd} {
		m.Start(t, kind)
		kv := pb.NewKVClient(m.Conn(t))
		after := must[*pb.PutResponse](t)(kv.Put(deadline(t), victim)).Header
		if after.Revision < before.Revision+1e9 || after.ClusterId != before.ClusterId || after.MemberId != before.MemberId {
			t.Errorf("%s: got the header %v after %v", kind, after, before)
		}
		if _, err := kv.Range(deadline(t), &pb.RangeRequest{Key: victim.Key, Revision: before.Revision}); err == nil {
			t.Errorf("%s: revision %d is not compacted", kind, before.Revision)
		}
		m.Stop(t)
	}
}
