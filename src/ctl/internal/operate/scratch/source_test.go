package scratch

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protodelim"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// TestMain lets the test binary stand in for `quoinutl ranges`. It responds with the requested key.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "ranges" {
		os.Exit(m.Run())
	}
	fmt.Println(`{"Revision":9,"CompactRevision":4,"MemberIDs":[18446744073709551615]}`)
	for in := bufio.NewReader(os.Stdin); ; {
		request := new(pb.RangeRequest)
		if kind, _ := in.ReadByte(); kind != 'R' || protodelim.UnmarshalFrom(in, request) != nil {
			return
		}
		if string(request.Key) == "damaged" {
			fmt.Fprintln(os.Stderr, "Error: page 7 is damaged")
			os.Exit(1)
		}
		if _, err := protodelim.MarshalTo(os.Stdout, &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Key: request.Key}}}); err != nil {
			return
		}
	}
}

// backupOptions installs a quoinutl, and a quoin-backup that runs the script with $COPY as the path of its file.
func backupOptions(t *testing.T, script string) (o SourceOptions, copyPath string) {
	if runtime.GOOS == "windows" {
		t.Skip("the binaries are shell scripts")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, body := range map[string]string{"quoinutl": `exec '` + self + `' "$@"`, "quoin-backup": script} {
		text := fmt.Sprintf("#!/bin/sh\n[ $1 = version ] && echo '%s version: 1' && exit\n%s\n", name, body)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	copyPath = filepath.Join(dir, "copy")
	return SourceOptions{Backup: "backups", ProgramDir: dir, Env: append(os.Environ(), "COPY="+copyPath)}, copyPath
}

const lends = `echo "$@" >"$COPY"; echo '{"Path":"x","ClusterID":7,"Time":"2026-03-01T14:30:00Z","Warnings":["old"]}'; cat; rm "$COPY"`

func openBackup(t *testing.T) (s *Source, copyPath string) {
	o, copyPath := backupOptions(t, lends)
	o.Revision = 9
	s, err := OpenSource(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, copyPath
}

func TestSourceDescribesABackupAndRemovesItsCopy(t *testing.T) {
	s, copyPath := openBackup(t)
	got := fmt.Sprint(s.Revision, s.CompactRevision, s.ClusterID, s.MemberIDs, s.Time, s.Warnings)
	if want := "9 4 7 [18446744073709551615] 2026-03-01 14:30:00 +0000 UTC [old]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if args, _ := os.ReadFile(copyPath); string(args) != "lend --from=backups --revision=9\n" {
		t.Errorf("quoin-backup got %q", args)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(copyPath); err == nil {
		t.Error("the copy outlasts Close")
	}
}

func TestSourceRefusesWhatItCannotAnswer(t *testing.T) {
	s, _ := openBackup(t)
	for revision, want := range map[int64]error{0: nil, 3: rpctypes.ErrCompacted, 4: nil, 9: nil, 10: rpctypes.ErrFutureRev} {
		if _, err := s.KV.Get(t.Context(), "k", client.WithRev(revision)); !errors.Is(err, want) {
			t.Errorf("revision %d: got %v, want %v", revision, err, want)
		}
	}
	if _, err := s.KV.Put(t.Context(), "k", "v"); status.Code(err) != codes.Unimplemented {
		t.Errorf("put: %v", err)
	}
	if _, err := s.KV.Get(t.Context(), "damaged"); err == nil || err.Error() != "quoinutl: page 7 is damaged" {
		t.Errorf("after a failure of quoinutl: %v", err)
	}
}

func TestConcurrentReadsGetTheirOwnResponses(t *testing.T) {
	s, _ := openBackup(t)
	var readers sync.WaitGroup
	for i := range 50 {
		readers.Go(func() {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			abandoned := i%2 == 0
			if abandoned {
				go cancel()
			}
			key := fmt.Sprint(i)
			if resp, err := s.KV.Get(ctx, key); err != nil && !abandoned || err == nil && string(resp.Kvs[0].Key) != key {
				t.Errorf("key %s: %v, %v", key, resp, err)
			}
		})
	}
	readers.Wait()
}

func TestInterruptedFetchShowsProgressAndCleansUp(t *testing.T) {
	o, copyPath := backupOptions(t, `touch "$COPY"; printf 'now\tinfo\tdownloading\t{"percent": 40}\n' >&2; cat; rm "$COPY"; exit 1`)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var steps []string
	o.Progress = func(format string, args ...any) {
		if steps = append(steps, fmt.Sprintf(format, args...)); len(steps) == 2 {
			cancel()
		}
	}
	if _, err := OpenSource(ctx, o); !errors.Is(err, context.Canceled) || !slices.Equal(steps, []string{"fetching the backup", "downloading: 40%"}) {
		t.Errorf("%v after %q", err, steps)
	}
	if _, err := os.Stat(copyPath); err == nil {
		t.Error("the copy is left")
	}
}

func TestSourceExplainsWhyItCannotOpen(t *testing.T) {
	o, _ := backupOptions(t, `echo 'Error: no such revision' >&2; exit 1`)
	for want, o := range map[string]SourceOptions{
		"quoin-backup: no such revision": o,
		"quoinutl is neither in":         {Backup: "backups", ProgramDir: t.TempDir()},
		"is not a regular file":          {Snapshot: t.TempDir(), ProgramDir: o.ProgramDir},
		"specify either":                 {},
	} {
		t.Setenv("PATH", "")
		if _, err := OpenSource(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
