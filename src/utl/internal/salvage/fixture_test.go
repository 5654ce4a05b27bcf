package salvage

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/restore"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/offline"
)

const (
	pageBytes = 4096
	dbFile    = "member/snap/db"
	sumsFile  = dbFile + ".sums"
	selfID    = 0xa1
	clusterID = 0xc1
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A story describes the life of a member.
type story struct {
	seed      uint64
	requests  int
	unflushed int                       // how many of the last requests only the WAL has
	compactAt int                       // the request before which history is compacted; 0 means never
	auth      bool                      // is enabled
	peer      bool                      // the cluster has a second voter
	unsealed  bool                      // another program wrote the database last
	last      []*pb.InternalRaftRequest // follow the random requests
}

// files are the contents of a data directory, by relative path.
type files map[string][]byte

// An original is an undamaged member.
type original struct {
	files     files
	snapshots map[int][]byte // by tenths of the story
	want      outcome
}

// An outcome is what clients can see of a database.
type outcome struct {
	keys                map[string]*mvccpb.KeyValue
	revision, compacted int64
	hash                uint32
	auth                bool
	users               []string
	leases              []int64
	members             int
}

func observe(t testing.TB, m *offline.Machine) outcome {
	o := outcome{
		keys: map[string]*mvccpb.KeyValue{}, revision: m.KV.Revision(), compacted: m.KV.CompactRevision(),
		auth: m.Auth.View().Enabled(), users: m.Auth.View().Users(), members: len(m.Members.Members()),
	}
	_, err := m.KV.Range(context.Background(), []byte{0}, []byte{0}, mvcc.RangeOptions{}, func(row []byte) error {
		kv := new(mvccpb.KeyValue)
		err := kv.UnmarshalVT(row)
		o.keys[string(kv.Key)] = kv
		return err
	})
	must(t, err)
	for _, l := range m.Leases.List() {
		o.leases = append(o.leases, int64(l.ID))
	}
	if h, err := m.KV.HashKV(0); err == nil {
		o.hash = h.Hash
	}
	return o
}

// A writer is a member without a network.
type writer struct {
	*offline.Machine
	t     testing.TB
	rand  *rand.Rand
	wal   *wal.WAL
	index uint64
}

func (w *writer) append(e *raftpb.Entry) {
	w.index++
	e.Index = new(w.index)
	must(w.t, w.wal.Append(&raftpb.HardState{Term: e.Term, Commit: new(w.index - 1)}, []*raftpb.Entry{e}))
	must(w.t, w.wal.Sync())
	must(w.t, w.ApplyEntry(e, nil))
	w.DB.Commit(backend.Applied{Index: w.index, Term: e.GetTerm()})
}

func (w *writer) propose(r *pb.InternalRaftRequest) {
	r.Header = &pb.RequestHeader{ID: w.index}
	if v := w.Auth.View(); v.Enabled() {
		r.Header.Username, r.Header.AuthRevision = "root", v.Revision()
	}
	data, err := r.MarshalVT()
	must(w.t, err)
	w.append(&raftpb.Entry{Term: new(uint64(2)), Data: data})
}

func (w *writer) key() []byte { return fmt.Appendf(nil, "key/%03d", w.rand.IntN(300)) }

func (w *writer) put(key []byte) *pb.PutRequest {
	size := 50 + w.rand.IntN(400)
	if w.rand.IntN(60) == 0 {
		size = 6000
	}
	p := &pb.PutRequest{Key: key, Value: fmt.Appendf(nil, "value %x %s", w.rand.Uint64(), strings.Repeat(".", size))}
	if w.rand.IntN(6) == 0 {
		p.Lease = w.lease()
	}
	p.IgnoreValue = w.rand.IntN(30) == 0
	return p
}

// lease returns one of the last few leases. They are not reused, as with real clients.
func (w *writer) lease() int64 { return int64(w.index/25) + 1 + w.rand.Int64N(4) }

func (w *writer) randomRequest() *pb.InternalRaftRequest {
	op := func(key []byte) *pb.RequestOp {
		if w.rand.IntN(5) == 0 {
			return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
		}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: w.put(key)}}
	}
	key := w.key()
	switch n := w.rand.IntN(100); {
	case w.index%25 == 0:
		return &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: int64(w.index/25) + 4, TTL: 100}}
	case n < 3:
		return &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: w.lease() - 2}}
	case n < 12:
		return &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: key}}
	case n < 13:
		return &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: key, RangeEnd: append(bytes.Clone(key[:len(key)-1]), '~')}}
	case n < 45:
		txn := w.KV.Begin()
		e, _ := txn.Get(key)
		txn.End()
		compare := &pb.Compare{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: e.Mod - w.rand.Int64N(5)/4}}
		return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{
			Compare: []*pb.Compare{compare},
			Success: []*pb.RequestOp{op(key), op(append(w.key(), 's'))}, Failure: []*pb.RequestOp{op(append(w.key(), 'f'))},
		}}
	}
	return &pb.InternalRaftRequest{Put: w.put(key)}
}

func (w *writer) bootstrap(s story) {
	ids := []uint64{selfID}
	if s.peer {
		ids = append(ids, selfID+1)
	}
	for _, id := range ids {
		data, err := proto.Marshal(membership.AddChange(schema.Member{ID: id, PeerURLs: []string{fmt.Sprintf("http://m%x:2380", id)}}))
		must(w.t, err)
		w.append(&raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Term: new(uint64(membership.BootstrapTerm)), Data: data})
	}
	w.append(&raftpb.Entry{Term: new(uint64(2))})
	if s.auth {
		w.propose(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root", Options: &authpb.UserAddOptions{NoPassword: true}}})
		w.propose(&pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}})
		w.propose(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
	}
}

func (s story) run(t testing.TB) *original {
	if os.Getpagesize() != pageBytes {
		t.Skip("the damage in these tests assumes pages of 4 KiB")
	}
	dir := t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, "member", "snap"), 0o700))
	b, err := backend.Open(backend.Options{Path: filepath.Join(dir, dbFile), NoSync: true, LocateDamage: true, BatchInterval: 1 << 40})
	must(t, err)
	w := &writer{t: t, rand: rand.New(rand.NewPCG(s.seed, 0))}
	w.Machine, err = offline.New(b, false)
	must(t, err)
	defer func() { must(t, w.Close()) }()
	metadata, err := (&pb.Metadata{NodeID: new(uint64(selfID)), ClusterID: new(uint64(clusterID))}).MarshalVT()
	must(t, err)
	fsys := struct{ vfs.FS }{vfs.NoSync(vfs.OS())} // hidden, or the WAL would not record how far it has synced
	w.wal, err = wal.Create(filepath.Join(dir, "member", "wal"), metadata, wal.Options{SegmentBytes: 32 << 10, FS: fsys})
	must(t, err)
	w.bootstrap(s)

	o := &original{snapshots: map[int][]byte{}}
	for i := 1; i <= s.requests; i++ {
		if i == s.compactAt {
			revision := w.KV.Revision() - 20
			w.propose(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision}})
			w.awaitCompaction(revision)
		}
		w.propose(w.randomRequest())
		if i%20 == 0 || i == s.requests-s.unflushed {
			must(t, b.Flush())
		}
		if i == s.requests-s.unflushed {
			o.files = readFiles(t, dir, "member/snap")
		}
		if i%(s.requests/10) == 0 {
			o.snapshots[i/(s.requests/10)] = w.snapshot()
		}
	}
	for _, r := range s.last {
		w.propose(r)
	}
	must(t, w.wal.Close())
	for name, data := range readFiles(t, dir, "member/wal") {
		o.files[name] = data
	}
	if o.want = observe(t, w.Machine); s.unsealed {
		o.unseal()
	}
	return o
}

func (w *writer) awaitCompaction(revision int64) {
	for finished := int64(0); finished != revision; {
		must(w.t, w.DB.FlushLater())
		v := w.DB.View()
		c, err := schema.ReadCompaction(v)
		v.Close()
		must(w.t, err)
		finished = c.Finished
		runtime.Gosched()
	}
}

func (w *writer) snapshot() []byte {
	must(w.t, w.DB.Flush())
	s, err := w.DB.Snapshot()
	must(w.t, err)
	defer s.Close()
	data, err := io.ReadAll(s)
	must(w.t, err)
	return data
}

// unseal removes the seals, which no other program writes.
func (o *original) unseal() {
	const metaEnd = 80
	clear(o.files[dbFile][metaEnd:pageBytes])
	clear(o.files[dbFile][pageBytes+metaEnd : 2*pageBytes])
	delete(o.files, sumsFile)
}

func readFiles(t testing.TB, dir, below string) files {
	f := files{}
	must(t, fs.WalkDir(os.DirFS(dir), below, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			f[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	}))
	return f
}

func (f files) clone() files {
	c := files{}
	for name, data := range f {
		c[name] = bytes.Clone(data)
	}
	return c
}

func (f files) segments() (names []string) {
	for name := range f {
		if strings.HasSuffix(name, ".wal") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// keepWAL removes all but the given tenths of the WAL, oldest first.
func (f files) keepWAL(tenths int) files {
	names := f.segments()
	for _, name := range names[:len(names)*(10-tenths)/10] {
		delete(f, name)
	}
	return f
}

func (f files) page(id int) []byte { return f[dbFile][id*pageBytes:][:pageBytes] }

// root returns the root page of the latest transaction.
func (f files) root() int {
	const rootAt, txidAt = 32, 64
	meta := f.page(0)
	if binary.NativeEndian.Uint64(f.page(1)[txidAt:]) > binary.NativeEndian.Uint64(meta[txidAt:]) {
		meta = f.page(1)
	}
	return int(binary.NativeEndian.Uint64(meta[rootAt:]))
}

// keyPages returns the root of the key bucket, which must be a branch above the leaves, and those leaves in order.
func (f files) keyPages(t testing.TB) (branch int, leaves []int) {
	path := filepath.Join(t.TempDir(), "db")
	must(t, os.WriteFile(path, f[dbFile], 0o600))
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true})
	must(t, err)
	defer db.Close()
	must(t, db.View(func(tx *bbolt.Tx) error {
		branch = int(tx.Bucket([]byte("key")).RootPage())
		return nil
	}))
	p := f.page(branch)
	for i := range int(binary.NativeEndian.Uint16(p[10:])) {
		leaves = append(leaves, int(binary.NativeEndian.Uint64(p[16+16*i+8:])))
	}
	return branch, leaves
}

// options writes the files and a snapshot, which may be nil, and returns the options that salvage them.
func (f files) options(t testing.TB, snapshot []byte) Options {
	dir := t.TempDir()
	o := Options{
		DataDir: filepath.Join(dir, "old"), OutputDir: filepath.Join(dir, "new"), BumpRevision: restore.DefaultBump, LockWait: 1, Logger: zap.NewNop(),
		Progress: func(string, int64) func(int64) { return func(int64) {} },
	}
	must(t, os.MkdirAll(filepath.Join(o.DataDir, "member"), 0o700))
	for name, data := range f {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(o.DataDir, name)), 0o700))
		must(t, os.WriteFile(filepath.Join(o.DataDir, name), data, 0o600))
	}
	if snapshot != nil {
		o.Snapshot = filepath.Join(dir, "snapshot.db")
		must(t, os.WriteFile(o.Snapshot, snapshot, 0o600))
	}
	return o
}

// check fails unless the report tells the truth about the output: everything is right or listed.
func (o *original) check(t testing.TB, r *Report) (got outcome) {
	t.Helper()
	b, err := backend.Open(backend.Options{Path: filepath.Join(r.OutputDir, dbFile), NoSync: true})
	must(t, err)
	m, err := offline.New(b, false)
	must(t, err)
	got = observe(t, m)
	must(t, m.Close())
	defer func() {
		if t.Failed() {
			var text strings.Builder
			must(t, r.WriteText(&text))
			t.Log(text.String())
		}
	}()
	want := o.want
	if got.members != 1 || got.revision != r.StartRevision || len(got.keys) != r.KeyCount || got.auth != r.AuthEnabled {
		t.Errorf("the output has %d members, revision %d, %d keys and auth %v", got.members, got.revision, len(got.keys), got.auth)
	}
	if want.auth && !got.auth && !strings.Contains(fmt.Sprint(r.Losses, r.Notes), "Authentication") {
		t.Error("authentication was disabled silently")
	}
	if r.Lossless && (got.revision != want.revision || got.hash != want.hash || got.compacted != want.compacted || got.auth != want.auth ||
		!slices.Equal(got.leases, want.leases) || !slices.Equal(got.users, want.users)) {
		t.Errorf("lossless, but revision %d (want %d), hash %x (%x), compacted %d (%d), leases %v (%v)",
			got.revision, want.revision, got.hash, want.hash, got.compacted, want.compacted, got.leases, want.leases)
	}
	if !r.Lossless && (got.revision <= want.revision || got.compacted != got.revision) {
		t.Errorf("lossy, but revision %d (was %d) is compacted at %d", got.revision, want.revision, got.compacted)
	}
	listed := map[string]bool{}
	for _, k := range r.Keys {
		listed[k.Name] = true
	}
	for name, kv := range got.keys {
		if w := want.keys[name]; !listed[name] && (w == nil || !bytes.Equal(kv.Value, w.Value) || kv.Lease != w.Lease) {
			t.Errorf("%s at revision %d is wrong and not listed; want revision %d", name, kv.ModRevision, w.GetModRevision())
		}
		if kv.Lease != 0 && !slices.Contains(got.leases, kv.Lease) {
			t.Errorf("%s never expires", name)
		}
	}
	for name, kv := range want.keys {
		if got.keys[name] == nil && !listed[name] && !r.covers(kv.ModRevision) {
			t.Errorf("%s of revision %d is missing and not listed", name, kv.ModRevision)
		}
	}
	return got
}

// covers reports whether the report admits that a revision may be lost.
func (r *Report) covers(revision int64) bool {
	return len(r.LostEntries) > 0 || strings.Contains(fmt.Sprint(r.Losses), "could not be located") ||
		slices.ContainsFunc(r.LostRevisions, func(in Range) bool { return int64(in.From) <= revision && (in.To == 0 || revision <= int64(in.To)) })
}
