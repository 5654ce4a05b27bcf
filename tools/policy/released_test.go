package policy

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// releasedFile has the exported names of the first release, commit b5f0f24, as `tools/apinames -resolve` prints them.
const releasedFile = "testdata/released.txt"

// library is what programs import.
var library = []string{
	"quoin.dev/api/...", "quoin.dev/pkg/...", "quoin.dev/client/...", "quoin.dev/storage/...", "quoin.dev/server/...", "quoin.dev/ctl/...", "quoin.dev/utl/...", "quoin.dev/proxy/...",
}

// moved are types whose former name is an alias of the present one.
var moved = strings.NewReplacer(
	"quoin.dev/client.OpResponse", "quoin.dev/api/etcdserverpb.OpResponse",
	"quoin.dev/server/member.Credentials", "quoin.dev/server/internal/access.Credentials",
	"quoin.dev/server/member.Renewal", "quoin.dev/server/internal/leasekeeper.Renewal",
	"quoin.dev/server/member.Versions", "quoin.dev/server/internal/peerhttp.Versions",
	"quoin.dev/server/member.Database", "quoin.dev/server/internal/snapshotter.Database",
	"quoin.dev/server/member.Labelled", "quoin.dev/server/internal/stats.Labelled",
	"quoin.dev/server/member.Meter", "quoin.dev/server/internal/stats.Meter",
	"quoin.dev/server/member.Outcomes", "quoin.dev/server/internal/stats.Outcomes",
)

// named returns the lines of tools/apinames, each behind the path of its package.
func named(text string) map[string]bool {
	lines, path := map[string]bool{}, ""
	for line := range strings.Lines(text) {
		name, indented := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "\t")
		if !indented {
			path, name = name, ""
		}
		lines[path+": "+name] = true
	}
	return lines
}

// TestReleasedNamesStay: a program that was written against a release compiles with every later one.
func TestReleasedNamesStay(t *testing.T) {
	released, err := os.ReadFile(releasedFile)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", append([]string{"run", "./tools/apinames", "-resolve"}, library...)...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	now, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	before, after := named(moved.Replace(string(released))), named(string(now))
	if len(before) < 6000 {
		t.Fatalf("%s has %d names", releasedFile, len(before))
	}
	for name := range before {
		if !after[name] {
			t.Errorf("released, and gone or of another type now: %s", name)
		}
	}
}
