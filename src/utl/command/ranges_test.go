package command_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protodelim"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/utl/command"
)

func TestRangesReadsEtcdSnapshotsInPlace(t *testing.T) {
	dir := golden(t)
	for _, name := range []string{"s.db", "s36.db"} {
		path := filepath.Join(dir, name)
		before, err := os.ReadFile(path)
		must(t, err)
		var stdin, stdout, stderr bytes.Buffer
		for _, limit := range []int64{0, 1} {
			stdin.WriteByte('R')
			_, err := protodelim.MarshalTo(&stdin, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: limit})
			must(t, err)
		}
		p := command.Process{Name: "quoinutl", Args: []string{"ranges", path}, Stdin: &stdin, Stdout: &stdout, Stderr: &stderr}
		if code := command.Run(t.Context(), p); code != 0 {
			t.Fatalf("%s: exit code %d: %s", name, code, &stderr)
		}
		var file, status struct {
			Revision, TotalKey int64
			MemberIDs          []uint64
		}
		out := bufio.NewReader(&stdout)
		line, err := out.ReadBytes('\n')
		must(t, err)
		must(t, json.Unmarshal(line, &file))
		must(t, json.Unmarshal([]byte(run("snapshot", "status", path, "-w=json").stdout), &status))
		if file.Revision != status.Revision || len(file.MemberIDs) != 1 {
			t.Errorf("%s: described as %s, but its status is %+v", name, line, status)
		}
		for _, want := range []int64{status.TotalKey, 1} {
			page := new(pb.RangeResponse)
			must(t, protodelim.UnmarshalFrom(out, page))
			if int64(len(page.Kvs)) != want || page.Count != status.TotalKey || page.More != (want < page.Count) {
				t.Errorf("%s: got %d of %d keys (more: %t), want %d of %d", name, len(page.Kvs), page.Count, page.More, want, status.TotalKey)
			}
		}
		if after, _ := os.ReadFile(path); !bytes.Equal(before, after) {
			t.Errorf("%s was changed", name)
		}
	}
}

func TestRangesRefusesADamagedSnapshot(t *testing.T) {
	dir := golden(t)
	for _, name := range []string{"corrupt.db", "bad.db"} {
		if got := runAs("quoinutl", "ranges", filepath.Join(dir, name)); got.exit == 0 || got.stdout != "" || !strings.Contains(got.stderr, "Error: ") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
