package command_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// The positions in the directory that createLongLived writes.
const (
	olderSnapshot, newerSnapshot = 40, 50
	lastEntry                    = 60
)

var threeVoters = &raftpb.ConfState{Voters: []uint64{1, 2, 3}}

// createLongLived writes the directory of node1, with several WAL segments, two snapshots, and a database at the newer one.
func createLongLived(t *testing.T, dir string) {
	t.Helper()
	stopped{id: 1, terms: []uint64{2}, committed: 1}.create(t, dir)
	log, _, err := wal.Open(layout.WALDir(dir), wal.Mark{}, wal.Options{SegmentBytes: 16 << 10})
	must(t, err)
	snaps, err := snap.Open(layout.SnapDir(dir), snap.Options{})
	must(t, err)
	put := &pb.PutRequest{Key: []byte("k"), Value: bytes.Repeat([]byte("v"), 1000)}
	request, err := (&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}, Put: put}).MarshalVT()
	must(t, err)
	term := uint64(2)
	for index := uint64(5); index <= lastEntry; index++ {
		must(t, log.Append(&raftpb.HardState{Term: &term, Commit: &index}, []*raftpb.Entry{{Index: &index, Term: &term, Data: request}}))
		if index%15 == 0 && index < olderSnapshot {
			_, err := log.Cut()
			must(t, err)
		}
		if index == olderSnapshot || index == newerSnapshot {
			meta := &raftpb.SnapshotMetadata{Index: &index, Term: &term, ConfState: threeVoters}
			must(t, snaps.Save(&raftpb.Snapshot{Data: membership.EncodeImage(nil, nil, ""), Metadata: meta}))
			must(t, log.AppendSnapshot(wal.Mark{Index: index, Term: term, ConfState: threeVoters}))
		}
	}
	must(t, log.Close())
	writeDatabase(t, layout.DBPath(dir), backend.Applied{Index: newerSnapshot, Term: term, ConfState: threeVoters})
}

// writeDatabase replaces a file with a database that has the voters of a position, and no keys.
func writeDatabase(t *testing.T, path string, at backend.Applied) {
	t.Helper()
	must(t, os.RemoveAll(path))
	db, err := backend.Open(backend.Options{Path: path})
	must(t, err)
	for _, id := range at.ConfState.GetVoters() {
		schema.PutMember(db, schema.Member{ID: id, PeerURLs: []string{fmt.Sprintf("http://node%d:2380", id)}})
	}
	schema.PutClusterVersion(db, "3.7.0")
	schema.PutStorageVersion(db, "3.7.0")
	db.Commit(at)
	must(t, db.Close())
}

func segmentsOf(t *testing.T, dir string) []string {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(layout.WALDir(dir), "*.wal"))
	must(t, err)
	if len(segments) < 4 {
		t.Fatalf("too few segments: %q", segments)
	}
	return segments
}

func damageSegment(t *testing.T, path string) {
	t.Helper()
	data := []byte(readFile(t, path))
	data[2000] ^= 0xff
	must(t, os.WriteFile(path, data, 0o600))
}

func removeSnapshotFile(t *testing.T, dir string, index uint64) {
	t.Helper()
	must(t, os.Remove(snap.FilePath(layout.SnapDir(dir), wal.Mark{Index: index, Term: 2})))
}

func TestRecoverAcceptsTheFilesFromWhichAMemberStarts(t *testing.T) {
	older := backend.Applied{Index: olderSnapshot, Term: 2, ConfState: threeVoters}
	for name, change := range map[string]func(t *testing.T, dir string){
		"intact":                   func(*testing.T, string) {},
		"damaged obsolete segment": func(t *testing.T, dir string) { damageSegment(t, segmentsOf(t, dir)[0]) },
		"missing obsolete segment": func(t *testing.T, dir string) { must(t, os.Remove(segmentsOf(t, dir)[1])) },
		"damaged obsolete segment, and no snapshot file": func(t *testing.T, dir string) {
			damageSegment(t, segmentsOf(t, dir)[0])
			removeSnapshotFile(t, dir, olderSnapshot)
			removeSnapshotFile(t, dir, newerSnapshot)
		},
		"database before a snapshot that has no file": func(t *testing.T, dir string) {
			removeSnapshotFile(t, dir, newerSnapshot)
			writeDatabase(t, layout.DBPath(dir), older)
		},
		"received database that is not in place": func(t *testing.T, dir string) {
			must(t, os.Rename(layout.DBPath(dir), snap.ReceivedPath(layout.SnapDir(dir), newerSnapshot)))
			writeDatabase(t, layout.DBPath(dir), older)
		},
		"damaged record of the WAL directory": func(t *testing.T, dir string) {
			must(t, os.WriteFile(layout.LastWALDir.Path(layout.MemberDir(dir)), []byte("def/ult\n"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			createLongLived(t, "a")
			change(t, "a")
			before := filesIn(t, "a")
			if got := recoverWith("--data-dir a --dry-run"); got.exit != 0 {
				t.Fatalf("got %+v", got)
			}
			if filesIn(t, "a") != before {
				t.Error("the dry run changed a file")
			}
			if got := recoverWith("--data-dir a"); got.exit != 0 {
				t.Fatalf("got %+v", got)
			}
			if start, _ := recoveredAt(t, "a"); start != lastEntry+3 { // after two removals
				t.Errorf("the log starts at %d", start)
			}
		})
	}
}

func TestRecoverRejectsFilesThatDoNotBelongTogether(t *testing.T) {
	database := func(index, term uint64, voters ...uint64) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			writeDatabase(t, layout.DBPath(dir), backend.Applied{Index: index, Term: term, ConfState: &raftpb.ConfState{Voters: voters}})
		}
	}
	for name, c := range map[string]struct {
		change func(t *testing.T, dir string)
		says   string
	}{
		"older database":              {database(olderSnapshot, 2, 1, 2, 3), "the WAL starts later"},
		"newer database":              {database(lastEntry+1, 2, 1, 2, 3), "ends at index 60"},
		"database of another term":    {database(newerSnapshot, 3, 1, 2, 3), "has term 3 in the database and term 2 in the WAL"},
		"database of another cluster": {database(newerSnapshot, 2, 7, 8, 9), "no member in common"},
		"restored database":           {database(3, 1, 1, 2, 3), "is from before the restore"},
		"snapshot file as the database": {func(t *testing.T, dir string) {
			data := []byte(readFile(t, layout.DBPath(dir)))
			sum := sha256.Sum256(data)
			must(t, os.WriteFile(layout.DBPath(dir), append(data, sum[:]...), 0o600))
		}, "is a snapshot file that was copied into place"},
		"missing database": {func(t *testing.T, dir string) { must(t, os.Remove(layout.DBPath(dir))) }, "the database is missing"},
		"empty database":   {func(t *testing.T, dir string) { must(t, os.Truncate(layout.DBPath(dir), 0)) }, "the database is empty"},
		"damaged newest segment": {func(t *testing.T, dir string) {
			segments := segmentsOf(t, dir)
			damageSegment(t, segments[len(segments)-1])
		}, ".wal"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			createLongLived(t, "a")
			c.change(t, "a")
			before := filesIn(t, "a")
			got := recoverWith("--data-dir a")
			if got.exit != 1 || !strings.Contains(got.stderr, c.says) {
				t.Errorf("got %+v, want %q", got, c.says)
			}
			// A salvage would replay the WAL over a backup.
			isBackup := name == "restored database" || name == "snapshot file as the database"
			if strings.Contains(got.stderr, "quoinutl salvage") == isBackup {
				t.Errorf("wrong advice: %s", got.stderr)
			}
			if filesIn(t, "a") != before {
				t.Error("a file was changed")
			}
		})
	}
}

// etcd would not start from these files.
func TestMigrateReportsADamagedObsoleteSegment(t *testing.T) {
	t.Chdir(t.TempDir())
	createLongLived(t, "a")
	damageSegment(t, segmentsOf(t, "a")[0])
	got := runAs("quoinutl", "migrate", "--data-dir", "a", "--target-version", "3.6")
	if got.exit != 1 || !strings.Contains(got.stderr, "is damaged") {
		t.Errorf("got %+v", got)
	}
}
