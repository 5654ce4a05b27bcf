package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quoin.dev/quoin/e2e/interop/lab"
)

// forPrograms are the packages of etcd that programs import.
var forPrograms = []string{
	"go.etcd.io/etcd/client/v3/...", "go.etcd.io/etcd/client/pkg/v3/...", "go.etcd.io/etcd/api/v3/...",
	"go.etcd.io/etcd/server/v3/embed", "go.etcd.io/etcd/server/v3/etcdserver/api/v3client",
}

// leftOut are the names that are missing or different, and why. The manual lists those that programs may miss.
var leftOut = map[string]*regexp.Regexp{
	"packages for etcd's own code":                                regexp.MustCompile(`^\S+/(fileutil|pathutil|srv|systemd|testutil|verify|etcdserverpb/gw): `),
	"named after files, and those have other names":               regexp.MustCompile(` File_`),
	"texts for etcd's log":                                        regexp.MustCompile(`InternalRaftStringer|NewLoggable|NewJournalWriter`),
	"constants instead of variables":                              regexp.MustCompile(`: var (Metadata|TokenFieldName|LeaseResponseChSize)`),
	"the same types under other names":                            regexp.MustCompile(`: const Downgrade|Snapshot\(context.Context\)|OpResponse`),
	"released as a type that is no channel; Chan returns one":     regexp.MustCompile(`GetStream\(`),
	"released with one method more, Hash":                         regexp.MustCompile(`: type Maintenance interface`),
	"types of etcd's server; ours have what programs use of them": regexp.MustCompile(`DiscoveryCfg|ServerFeatureGate|V2Deprecation|Etcd.Peers|EtcdServer`),
	"helpers of etcd's command line":                              regexp.MustCompile(`WrapCORS|GetDNSClusterNames|InferLocalAddr|PeerURLsMapAndToken`),
}

// exportedNames lists the names of packages as tools/apinames prints them, each behind the path of its package.
func exportedNames(t *testing.T, program, dir string, env string, packages ...string) map[string]bool {
	t.Helper()
	cmd := exec.CommandContext(lab.Context(t), program, packages...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("apinames in %s: %v", dir, err)
	}
	file := filepath.Join(t.TempDir(), "names.go")
	if err := os.WriteFile(file, out, 0o600); err != nil {
		t.Fatal(err)
	}
	applyImportRule(t, filepath.Dir(file))
	moved, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	names, path := map[string]bool{}, ""
	for line := range strings.Lines(string(moved)) {
		name, indented := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "\t")
		if !indented {
			path, name = name, "package"
		}
		names[path+": "+name] = true
	}
	return names
}

// TestNamesOfEtcdsClient: what programs write for etcd's client is there after the import rule, with the same types.
func TestNamesOfEtcdsClient(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "apinames")
	build := exec.CommandContext(lab.Context(t), "go", "build", "-o", program, "./tools/apinames")
	build.Dir = "../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	want := exportedNames(t, program, ".", "GOWORK=off", forPrograms...)
	have := exportedNames(t, program, "../..", "GOWORK=", "quoin.dev/client/...", "quoin.dev/pkg/...", "quoin.dev/api/...", "quoin.dev/server/embed", "quoin.dev/server/etcdserver/...")
	used := map[string]bool{}
	for name := range want {
		if have[name] {
			continue
		}
		known := false
		for reason, pattern := range leftOut {
			if pattern.MatchString(name) {
				known, used[reason] = true, true
			}
		}
		if !known {
			t.Errorf("not there, or of another type: %s", name)
		}
	}
	for reason := range leftOut {
		if !used[reason] {
			t.Errorf("nothing is left out any more because of: %s", reason)
		}
	}
}
