package salvage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/offline"
)

var usual = story{seed: 1, requests: 400, unflushed: 10, compactAt: 200, auth: true}

func run(t *testing.T, o *original, f files, snapshot []byte) (*Report, outcome) {
	t.Helper()
	r, err := Run(t.Context(), f.options(t, snapshot))
	must(t, err)
	return r, o.check(t, r)
}

func TestLossless(t *testing.T) {
	o := usual.run(t)
	branch, leaves := o.files.keyPages(t)
	old, recent := leaves[2], leaves[len(leaves)-8]
	for _, c := range []struct {
		name     string
		wal      int // tenths
		snapshot int // tenths, or 0
		damage   func(files)
	}{
		{"no damage", 1, 0, func(files) {}},
		{"a flipped bit", 1, 0, func(f files) { f.page(old)[2000] ^= 4 }},
		{"a flipped bit without the table", 1, 0, func(f files) { f.page(old)[2000] ^= 4; delete(f, sumsFile) }},
		{"a branch", 1, 0, func(f files) { clear(f.page(branch)) }},
		{"a branch that both transactions use", 1, 0, func(f files) { clear(f.page(branch)); f.zeroRootsBut(f.root()) }},
		{"the root", 3, 0, func(f files) { clear(f.page(f.root())) }},
		{"both meta pages", 1, 0, func(f files) { clear(f[dbFile][:2*pageBytes]) }},
		{"a leaf that the WAL can reproduce", 5, 0, func(f files) { clear(f.page(recent)) }},
		{"a compacted leaf with the whole WAL", 10, 0, func(f files) { clear(f.page(old)) }},
		{"a compacted leaf with a later snapshot", 1, 6, func(f files) { clear(f.page(old)) }},
		{"no database, with the whole WAL", 10, 0, func(f files) { delete(f, dbFile) }},
		{"no database, with a snapshot", 8, 4, func(f files) { delete(f, dbFile) }},
		{"a WAL record that the database has applied", 5, 0, func(f files) { copy(f[f.segments()[0]][1000:], "garbage!") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := o.files.clone().keepWAL(c.wal)
			c.damage(f)
			if r, _ := run(t, o, f, o.snapshots[c.snapshot]); !r.Lossless || !r.Verified || (len(r.Damage) == 0) != (c.name == "no damage") {
				t.Errorf("got %+v", r)
			}
		})
	}
}

// zeroRootsBut destroys the root pages of all other transactions.
func (f files) zeroRootsBut(keep int) {
	for id := 2; id < len(f[dbFile])/pageBytes; id++ {
		if id != keep && bytes.Contains(f.page(id), []byte("consistent_index")) {
			clear(f.page(id))
		}
	}
}

func keysWith(r *Report, reason Reason) (names []string) {
	for _, k := range r.Keys {
		if k.Reason == reason {
			names = append(names, k.Name)
		}
	}
	return names
}

func TestLosses(t *testing.T) {
	s := usual
	s.unflushed = 0
	o := s.run(t)
	branch, leaves := o.files.keyPages(t)
	missing := func(got outcome) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(o.want.keys)), func(name string) bool { return got.keys[name] != nil })
	}
	t.Run("a compacted leaf names its keys, and casts no doubt on others", func(t *testing.T) {
		f := o.files.clone().keepWAL(1)
		copy(f.page(leaves[2])[pageBytes-8:], "garbage!")
		r, got := run(t, o, f, nil)
		if want := missing(got); len(want) == 0 || !slices.Equal(keysWith(r, Lost), want) || len(keysWith(r, Stale)) > 0 || len(r.LostRevisions) != 1 {
			t.Errorf("%q are missing, but got %+v", want, r)
		}
	})
	t.Run("the WAL names the keys of a zeroed leaf", func(t *testing.T) {
		f := o.files.clone().keepWAL(8)
		clear(f.page(leaves[6]))
		r, got := run(t, o, f, nil)
		if !slices.ContainsFunc(missing(got), func(name string) bool { return slices.Contains(keysWith(r, Logged), name) }) {
			t.Errorf("%q are missing, but got %+v", missing(got), r)
		}
	})
	t.Run("a snapshot from before the compaction restores keys, but lists them", func(t *testing.T) {
		f := o.files.clone().keepWAL(1)
		clear(f.page(leaves[0]))
		if r, got := run(t, o, f, o.snapshots[3]); len(missing(got)) > 0 || len(keysWith(r, Restored)) == 0 {
			t.Errorf("%q are missing; got %+v", missing(got), r)
		}
	})
	t.Run("lost tombstones", func(t *testing.T) {
		deleted := 0
		for _, id := range leaves[len(leaves)-20 : len(leaves)-10] {
			f := o.files.clone().keepWAL(1)
			copy(f.page(id)[pageBytes-8:], "garbage!")
			r, _ := run(t, o, f, nil)
			deleted += len(keysWith(r, Deleted))
		}
		if deleted == 0 {
			t.Error("no key is listed as deleted")
		}
	})
	t.Run("free pages resurrect nothing", func(t *testing.T) {
		f := o.files.clone().keepWAL(1)
		clear(f.page(branch))
		f.zeroRootsBut(f.root())
		delete(f, sumsFile)
		_, got := run(t, o, f, nil)
		for name, kv := range got.keys {
			if kv.ModRevision <= o.want.compacted {
				t.Errorf("%s comes from a page that may be free", name)
			}
		}
	})
	t.Run("no WAL", func(t *testing.T) {
		if r, got := run(t, o, o.files.clone().keepWAL(0), nil); r.Lossless || len(keysWith(r, Stale)) != len(o.want.keys) || !got.auth {
			t.Errorf("got %+v", r)
		}
	})
	t.Run("a hole in the WAL", func(t *testing.T) {
		f := o.files.clone()
		delete(f, dbFile)
		delete(f, f.segments()[2])
		if r, _ := run(t, o, f, nil); len(r.LostEntries) != 1 || r.LostEntries[0].To == 0 || len(keysWith(r, Uncertain)) == 0 {
			t.Errorf("got %+v", r)
		}
	})
	t.Run("authentication is never disabled unasked", func(t *testing.T) {
		f := o.files.clone().keepWAL(1)
		f.zeroRootsBut(0)
		options := f.options(t, nil)
		if _, err := Run(t.Context(), options); err == nil || !strings.Contains(err.Error(), "--disable-auth") || exists(options.OutputDir) {
			t.Fatalf("got %v", err)
		}
		options.DisableAuth = true
		r, err := Run(t.Context(), options)
		must(t, err)
		if got := o.check(t, r); got.auth || len(missing(got)) > 0 {
			t.Errorf("%q are missing; got %+v", missing(got), r)
		}
		if r, got := run(t, o, f, o.snapshots[2]); !got.auth {
			t.Errorf("the snapshot has the root user, but got %+v", r)
		}
	})
}

// A backup with increments has no position in the log, and neither has a restored directory.
func TestSnapshotWithoutPosition(t *testing.T) {
	o := usual.run(t)
	path := filepath.Join(t.TempDir(), "db")
	must(t, os.WriteFile(path, o.snapshots[7], 0o600))
	b, err := backend.Open(backend.Options{Path: path, NoSync: true})
	must(t, err)
	b.CommitNewLog(backend.Applied{Index: 1, Term: membership.BootstrapTerm})
	must(t, errors.Join(b.Flush(), b.Close()))
	snapshot, err := os.ReadFile(path)
	must(t, err)

	f := o.files.clone().keepWAL(6)
	_, leaves := f.keyPages(t)
	clear(f.page(leaves[2]))
	if r, _ := run(t, o, f, snapshot); !r.Lossless {
		t.Errorf("its rows fill the gap, but got %+v", r)
	}
	delete(f, dbFile)
	if r, got := run(t, o, f, snapshot); r.Lossless || len(r.LostEntries) > 0 || !got.auth {
		t.Errorf("the WAL continues it, but leases and users may differ; got %+v", r)
	}
}

// A power loss can keep later sectors of a write and drop earlier ones. None of it was acknowledged.
func TestTornWriteIsNoLoss(t *testing.T) {
	o := story{seed: 6, requests: 20}.run(t)
	options := o.files.options(t, nil)
	dir := filepath.Join(options.DataDir, "member", "wal")
	w, log, err := wal.Open(dir, wal.Mark{}, wal.Options{})
	must(t, err)
	for i := range 4 {
		data, err := (&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("torn"), Value: bytes.Repeat([]byte("!"), 2000)}}).MarshalVT()
		must(t, err)
		must(t, w.Append(nil, []*raftpb.Entry{{Index: new(uint64(len(log.Entries) + 1 + i)), Term: new(uint64(2)), Data: data}}))
	}
	must(t, errors.Join(w.Sync(), w.Close()))
	f := readFiles(t, options.DataDir, "member")
	f["member/wal/"+wal.SyncedFile] = o.files["member/wal/"+wal.SyncedFile]
	name := f.segments()[len(f.segments())-1]
	f[name] = f[name][:min(len(f[name]), 1<<20)]
	clear(f[name][bytes.Index(f[name], []byte("!!!!"))/512*512+512:][:512])
	if r, _ := run(t, o, f, nil); !r.Lossless || len(r.Damage) > 0 {
		t.Errorf("got %+v", r)
	}
}

func TestUnsealedFile(t *testing.T) {
	s := usual
	s.unsealed = true
	o := s.run(t)
	r, _ := run(t, o, o.files.clone().keepWAL(1), nil)
	var text strings.Builder
	must(t, r.WriteText(&text))
	if !r.Lossless || r.Verified || !strings.Contains(text.String(), "could not be verified") {
		t.Errorf("got %s", &text)
	}
	// The whole WAL exposes what no checksum does.
	f := o.files.clone()
	_, leaves := f.keyPages(t)
	p := f.page(leaves[2])
	p[bytes.Index(p, []byte("value "))] = 'V'
	if r, _ := run(t, o, f, nil); !r.Lossless || !r.Verified || len(r.Damage) != 1 {
		t.Errorf("got %+v", r)
	}
}

func TestOtherVotersAreRemoved(t *testing.T) {
	o := story{seed: 2, requests: 50, peer: true}.run(t)
	r, _ := run(t, o, o.files, nil)
	if r.Lossless || !strings.Contains(fmt.Sprint(r.Notes), "new cluster") {
		t.Errorf("got %+v", r)
	}
}

func TestWriteThatEtcdMayHaveAcceptedIsReported(t *testing.T) {
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k")}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{put}}}}
	for version, want := range map[string]bool{"3.6.0": true, "3.7.0": false} {
		o := story{seed: 2, requests: 10, last: []*pb.InternalRaftRequest{
			{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: version}},
			{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}},
			{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{nested}}},
		}}.run(t)
		if r, _ := run(t, o, o.files, nil); slices.Contains(r.Losses, offline.SkippedChecksNote) != want {
			t.Errorf("at version %s got %+v", version, r)
		}
	}
}

func TestRefusals(t *testing.T) {
	s := story{seed: 3, requests: 200}
	o := s.run(t)
	s.seed++
	other := s.run(t) // with the same IDs, indexes and terms
	_, leaves := o.files.keyPages(t)
	damaged := o.files.clone().keepWAL(5)
	clear(damaged.page(leaves[1]))
	withoutDB := o.files.clone().keepWAL(5)
	delete(withoutDB, dbFile)
	mixed := o.files.clone()
	mixed[dbFile], mixed[sumsFile] = other.files[dbFile], other.files[sumsFile]
	badSnapshot := bytes.Clone(o.snapshots[9])
	clear(badSnapshot[4*pageBytes:])

	for _, c := range []struct {
		want     string
		files    files
		snapshot []byte
		prepare  func(*testing.T, *Options)
	}{
		{"not from this member's history", damaged, other.snapshots[9], nil},
		{"not from this member's history", withoutDB, other.snapshots[9], nil},
		{"do not belong together", mixed, nil, nil},
		{"use another snapshot", damaged, badSnapshot, nil},
		{"anything intact", files{dbFile: nil}, nil, nil},
		{"not a data directory", damaged, nil, func(_ *testing.T, o *Options) { o.DataDir += "/member" }},
		{"must stay unchanged", damaged, nil, func(_ *testing.T, o *Options) { o.OutputDir = filepath.Join(o.DataDir, "a", "b") }},
		{"not empty", damaged, o.snapshots[1], func(_ *testing.T, o *Options) { o.OutputDir = filepath.Dir(o.DataDir) }},
		{"running member", o.files, nil, func(t *testing.T, o *Options) {
			b, err := backend.Open(backend.Options{Path: filepath.Join(o.DataDir, dbFile), NoSync: true})
			must(t, err)
			t.Cleanup(func() { must(t, b.Close()) })
		}},
	} {
		t.Run(c.want, func(t *testing.T) {
			options := c.files.options(t, c.snapshot)
			output := options.OutputDir
			if c.prepare != nil {
				c.prepare(t, &options)
			}
			if _, err := Run(t.Context(), options); err == nil || !strings.Contains(err.Error(), c.want) || exists(output) {
				t.Errorf("got %v; output exists: %v", err, exists(output))
			}
		})
	}
}

func TestOnlyASuccessLeavesFiles(t *testing.T) {
	o := story{seed: 5, requests: 100}.run(t)
	_, leaves := o.files.keyPages(t)
	clear(o.files.page(leaves[1]))
	options := o.files.options(t, nil)
	options.OutputWALDir = options.OutputDir + "-wal"
	checkUnchanged := func(what string, entries int) {
		t.Helper()
		all, err := os.ReadDir(filepath.Dir(options.DataDir))
		must(t, err)
		if len(all) != entries || !maps.EqualFunc(readFiles(t, options.DataDir, "."), o.files, bytes.Equal) {
			t.Fatalf("%s changed the original or left %v", what, all)
		}
	}
	for steps := 1; ; steps++ {
		ctx, cancel := context.WithCancel(t.Context())
		left, interrupted := steps, options
		interrupted.DryRun = true
		interrupted.Progress = func(string, int64) func(int64) {
			if left--; left == 0 {
				cancel()
			}
			return func(int64) {}
		}
		r, err := Run(ctx, interrupted)
		cancel()
		if checkUnchanged(fmt.Sprint("step ", steps), 1); left > 0 {
			if err != nil || r.OutputDir != "" || !r.Lossless {
				t.Fatalf("dry run: %+v, %v", r, err)
			}
			break
		}
	}
	_, err := Run(t.Context(), options)
	must(t, err)
	checkUnchanged("a salvage", 3)
	marks, err := wal.Marks(options.OutputWALDir, wal.Options{})
	if must(t, err); len(marks) != 2 || len(readFiles(t, options.OutputDir, ".")) != 2 {
		t.Errorf("got the marks %v and the files %v", marks, slices.Collect(maps.Keys(readFiles(t, options.OutputDir, "."))))
	}
}

func TestJSONListsEveryKey(t *testing.T) {
	r := Report{LostRevisions: []Range{{From: 7}}, Keys: []Key{{"a", Lost, 0}, {"\xff", Stale, 3}}}
	var out bytes.Buffer
	must(t, r.WriteJSON(&out))
	want := `"lostRevisions":[{"from":7}],"keys":[{"key":"a","reason":"lost","revision":0},{"keyBase64":"/w==","reason":"stale","revision":3}]}`
	if !json.Valid(out.Bytes()) || !strings.HasSuffix(strings.ReplaceAll(out.String(), "\n", ""), want) {
		t.Errorf("got %s", &out)
	}
}
