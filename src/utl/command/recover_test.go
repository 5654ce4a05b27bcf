package command_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vfs"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/command"
	"quoin.dev/utl/internal/storefile"
)

// stopped describes a stopped member of the cluster of node1 to node3, whose database has applied nothing.
type stopped struct {
	id, cluster uint64
	terms       []uint64 // of the entries after the three that add the members
	committed   uint64   // of those
	payload     string   // of each
	removed     bool     // the last one removes the member
}

func (s stopped) create(t *testing.T, dir string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(storefile.InDataDir(dir)), 0o700))
	db, err := backend.Open(backend.Options{Path: storefile.InDataDir(dir)})
	must(t, err)
	must(t, db.Close())
	var entries []*raftpb.Entry
	for i, term := range append([]uint64{1, 1, 1}, s.terms...) {
		e := &raftpb.Entry{Index: new(uint64(i + 1)), Term: &term, Data: []byte(s.payload)}
		var change *raftpb.ConfChange
		if name := fmt.Sprint("node", i+1); i < 3 {
			change = membership.AddChange(membership.Member{ID: uint64(i + 1), Name: name, PeerURLs: []string{"http://" + name + ":2380"}})
		} else if s.removed && i == 2+len(s.terms) {
			change = membership.RemoveChange(s.id)
		}
		if change != nil {
			e.Type = raftpb.EntryConfChange.Enum()
			e.Data, err = proto.Marshal(change)
			must(t, err)
		}
		entries = append(entries, e)
	}
	metadata, err := (&pb.Metadata{NodeID: &s.id, ClusterID: &s.cluster}).MarshalVT()
	must(t, err)
	log, err := wal.Create(filepath.Join(dir, "member", "wal"), metadata, wal.Options{SegmentBytes: 16 << 10})
	must(t, err)
	must(t, log.Append(&raftpb.HardState{Term: entries[len(entries)-1].Term, Commit: new(3 + s.committed)}, entries))
	must(t, log.Close())
}

// filesIn returns the contents of all files below a directory.
func filesIn(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			all.WriteString(name + readFile(t, filepath.Join(dir, name)))
		}
		return err
	}))
	return all.String()
}

func recoverWith(line string) outcome {
	return runAs("quoinutl", append([]string{"recover"}, strings.Fields(line)...)...)
}

func TestRecoverChangesNothingUnlessItIsSafe(t *testing.T) {
	t.Chdir(t.TempDir())
	for dir, s := range map[string]stopped{
		"long":       {id: 1, terms: []uint64{2, 2, 2, 2}, committed: 1},
		"newer":      {id: 2, terms: []uint64{2, 3}, committed: 2},
		"equal":      {id: 3, terms: []uint64{2, 3}, committed: 1},
		"reborn":     {id: 3, terms: []uint64{2, 9}, committed: 2, payload: "other"},
		"foreign":    {id: 3, cluster: 7, terms: []uint64{2}},
		"empty":      {id: 3},
		"removed":    {id: 3, terms: []uint64{2, 2}, committed: 2, removed: true},
		"latecomer":  {id: 4, terms: []uint64{2}},
		"running":    {id: 3, terms: []uint64{2}},
		"damaged":    {id: 3, terms: []uint64{2}},
		"split":      {id: 3, terms: []uint64{2}},
		"above/data": {id: 3, terms: []uint64{2}},
	} {
		s.create(t, dir)
	}
	must(t, os.WriteFile("split/member/wal-dir", []byte("/wal disk\n"), 0o600))
	must(t, os.Truncate(storefile.InDataDir("damaged"), 9000))
	db, err := backend.Open(backend.Options{Path: storefile.InDataDir("running")})
	must(t, err)
	defer db.Close()
	before := filesIn(t, ".")
	for _, c := range []struct {
		line string
		exit int
		says string
	}{
		{"--data-dir long --dry-run", 0, "--compare node1=2/7"},
		{"--data-dir long --data-dir newer --dry-run", 0, "node2 has the most data."},
		{"--data-dir newer --compare node1=2/7,node2=3/5 --dry-run", 0, "start them instead"},
		{"--data-dir long --compare node2=3/5", 1, "on the machine of node2"},
		{"--data-dir equal --compare node2=3/5", 1, "Only one may be recovered: node2"},
		{"--data-dir newer --compare node3=3/5 --dry-run", 0, "Only one may be recovered: node2"},
		{"--data-dir newer --compare node9=1/1", 1, "node9 is not among the members"},
		{"--data-dir newer --compare node2=2/4", 1, "node2 is at 3/5"},
		{"--data-dir newer --compare 3/5", 128, "NAME=TERM/INDEX"},
		{"--data-dir long --data-dir reborn", 1, "differ"},
		{"--data-dir newer --data-dir foreign", 1, "different clusters"},
		{"--data-dir equal --data-dir reborn", 1, "the same member"},
		{"--data-dir empty", 1, "has no data"},
		{"--data-dir removed", 1, "was removed from the cluster"},
		{"--data-dir latecomer", 1, "never caught up"},
		{"--data-dir newer --data-dir running --timeout 1ms", 1, "is running; stop it"},
		{"--data-dir damaged", 1, "quoinutl salvage --data-dir damaged"},
		{"--data-dir split", 1, "--wal-dir '/wal disk'"},
		{"--data-dir above", 1, "did you mean --data-dir " + filepath.Join("above", "data")},
		{"--data-dir long --wal-dir above", 1, "there is no WAL"},
		{"--data-dir long --copy-dir newer", 1, "exists"},
		{"--data-dir long --copy-dir long/member/wal/copy", 1, "among the member's files"},
		{"--data-dir long --data-dir newer --wal-dir x", 128, "once for each"},
		{"", 128, "ETCD_DATA_DIR"},
	} {
		if got := recoverWith(c.line); got.exit != c.exit || !strings.Contains(got.stdout+got.stderr, c.says) {
			t.Errorf("%s: got %+v, want exit code %d and %q", c.line, got, c.exit, c.says)
		}
	}
	var output bytes.Buffer
	p := command.Process{Name: "quoinutl", Args: []string{"recover", "--data-dir", "long"}, Stdout: &output, Stderr: &output}
	for _, answer := range []string{"", "\n", "systemctl start quoin\n"} {
		if p.Terminal = strings.NewReader(answer); command.Run(t.Context(), p) != 1 {
			t.Errorf("the answer %q confirmed: %s", answer, &output)
		}
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if p.Terminal = strings.NewReader("y\n"); command.Run(interrupted, p) != 1 || !strings.Contains(output.String(), "interrupted") {
		t.Errorf("an interruption was ignored: %s", &output)
	}
	if filesIn(t, ".") != before {
		t.Error("a file was changed")
	}
}

func TestRecoverKeepsACopyAndActsOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	stopped{id: 1, terms: []uint64{2, 2, 2}, committed: 1}.create(t, "a")
	stopped{id: 2, terms: []uint64{2, 3, 3}, committed: 1, removed: true}.create(t, "b")
	const owner = 4242
	canChown := os.Chown("b", owner, owner) == nil // Even root cannot in a sandbox that maps only one user.
	if canChown {
		must(t, filepath.WalkDir("b", func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, owner, owner) }))
	}
	must(t, os.WriteFile("a/member/wal-dir", make([]byte, len("default\n")), 0o600)) // zeroed by a power cut
	other, original := filesIn(t, "a"), filesIn(t, "b")
	must(t, os.MkdirAll("b/before-recover-1.partial/member", 0o700))

	var report struct {
		Copy                    string
		Recovered, AlreadyAlone bool
	}
	got := recoverWith("--data-dir a --data-dir b -w json")
	if err := json.Unmarshal([]byte(got.stdout), &report); err != nil || got.exit != 0 || !report.Recovered {
		t.Fatalf("got %+v, %v", got, err)
	}
	if !strings.Contains(got.stderr, "quoinctl member replace node3 --peer-urls=http://node3:2380") {
		t.Errorf("no next step in %s", got.stderr)
	}
	if filesIn(t, report.Copy) != original || filesIn(t, "a") != other {
		t.Error("the copy differs from the original, or the other survivor was changed")
	}
	if start, voters := recoveredAt(t, "b"); start != 9 || !slices.Equal(voters, []uint64{2}) {
		t.Errorf("the log starts at %d, with the voters %v", start, voters)
	}
	must(t, filepath.Walk("b", func(path string, info fs.FileInfo, _ error) error {
		if uid, _, _ := vfs.Owner(info); canChown && uid != owner || strings.HasSuffix(path, ".partial") {
			t.Errorf("%s is left, with the owner %d", path, uid)
		}
		return nil
	}))

	got = recoverWith("--data-dir b --compare node1=2/6 -w json")
	must(t, json.Unmarshal([]byte(got.stdout), &report))
	if copies, _ := filepath.Glob("b/before-recover-*"); got.exit != 0 || report.Recovered || !report.AlreadyAlone || len(copies) != 1 {
		t.Errorf("the second run: got %+v and the copies %q", got, copies)
	}
}

func TestRecoverLeavesTheNeighborsOfItsCopy(t *testing.T) {
	t.Chdir(t.TempDir())
	stopped{id: 1, terms: []uint64{2, 2}}.create(t, "a")
	must(t, os.WriteFile("backup.partial", []byte("mine"), 0o600))
	if got := recoverWith("--data-dir a --copy-dir backup"); got.exit != 0 {
		t.Fatalf("got %+v", got)
	}
	if names, _ := filepath.Glob("*"); !slices.Equal(names, []string{"a", "backup", "backup.partial"}) {
		t.Errorf("got %q", names)
	}
}

func TestRecoverFromACopyOfARunningMember(t *testing.T) {
	t.Chdir(t.TempDir())
	stopped{id: 1, terms: []uint64{2, 2}}.create(t, "running")
	log, _, err := wal.Open("running/member/wal", wal.Mark{}, wal.Options{SegmentBytes: 16 << 10})
	must(t, err)
	defer log.Close()
	for dir, last := range map[string]int{"older-db": 5, "newer-db": 9} {
		stopped{id: 1, terms: []uint64{2, 2}}.create(t, dir)
		must(t, log.Append(nil, []*raftpb.Entry{{Index: new(uint64(6)), Term: new(uint64(2))}}))
		must(t, log.Sync())
		bound := filepath.Join("member", "wal", wal.SyncedFile)
		must(t, os.WriteFile(filepath.Join(dir, bound), []byte(readFile(t, filepath.Join("running", bound))), 0o600))
		walDir := filepath.Join(dir, "member", "wal")
		segments, _ := filepath.Glob(filepath.Join(walDir, "*.wal"))
		must(t, os.Chtimes(segments[0], time.Time{}, time.Now().Add(-time.Hour)))
		if !wal.IsCopy(walDir, vfs.OS()) {
			t.Skip("the file system has no creation times")
		}
		var from wal.Mark
		if last > 5 {
			from = wal.Mark{Index: uint64(last), Term: 3}
			db, err := backend.Open(backend.Options{Path: storefile.InDataDir(dir)})
			must(t, err)
			for id := range uint64(3) {
				schema.PutMember(db, schema.Member{ID: id + 1, PeerURLs: []string{fmt.Sprintf("http://node%d:2380", id+1)}})
			}
			db.Commit(backend.Applied{Index: from.Index, Term: from.Term})
			must(t, db.Close())
		}
		if got := recoverWith("--no-copy --data-dir " + dir); got.exit != 0 {
			t.Fatalf("%s: got %+v", dir, got)
		}
		if start, _ := recoveredAt(t, dir); start != uint64(last+3) { // after two removals
			t.Errorf("%s: the log starts at %d", dir, start)
		}
	}
}

func TestRecoverRaisesTheRevisionAfterTheWholeLog(t *testing.T) {
	t.Chdir(t.TempDir())
	put, err := (&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}, Put: &pb.PutRequest{Key: []byte("k")}}).MarshalVT()
	must(t, err)
	stopped{id: 1, terms: []uint64{2, 2, 2}, committed: 1, payload: string(put)}.create(t, "a")
	got := recoverWith("--data-dir a -w json")
	if !strings.Contains(got.stdout, `"revision":4,"startRevision":1000000004`) {
		t.Fatalf("got %+v", got)
	}
	recoveredAt(t, "a")
	got = runAs("quoinutl", "snapshot", "status", storefile.InDataDir("a"), "-w", "json")
	if !strings.Contains(got.stdout, `"revision":1000000004,`) {
		t.Errorf("got %+v", got)
	}
}

func TestRecoverKeepsALinkedDatabaseOnItsDisk(t *testing.T) {
	t.Chdir(t.TempDir())
	stopped{id: 1, terms: []uint64{2, 2}}.create(t, "a")
	link, target := storefile.InDataDir("a"), filepath.Join(t.TempDir(), "db")
	must(t, os.Rename(link, target))
	if err := os.Symlink(target, link); err != nil {
		t.Skip(err)
	}
	if got := recoverWith("--data-dir a"); got.exit != 0 {
		t.Fatalf("got %+v", got)
	}
	recoveredAt(t, "a")
	if now, err := os.Readlink(link); now != target {
		t.Errorf("the link leads to %q: %v", now, err)
	}
}

// recoveredAt returns the snapshot at which a directory's log starts. It expects no other entry or snapshot, and a database at that index.
func recoveredAt(t *testing.T, dir string) (index uint64, voters []uint64) {
	t.Helper()
	var marks []wal.Mark
	_, err := wal.Records(filepath.Join(dir, "member", "wal"), wal.Options{}, func(r wal.Record) error {
		if r.Entry != nil {
			return fmt.Errorf("entry %d is left", r.Entry.GetIndex())
		}
		if r.Mark != nil {
			marks = append(marks, *r.Mark)
		}
		return nil
	})
	must(t, err)
	db, err := backend.Open(backend.Options{Path: storefile.InDataDir(dir), ReadOnly: true})
	must(t, err)
	defer db.Close()
	if applied, _ := db.Applied(); len(marks) != 1 || marks[0].Index != applied {
		t.Fatalf("the database is at %d, and the WAL has the snapshots %v", applied, marks)
	}
	return marks[0].Index, marks[0].ConfState.GetVoters()
}
