package interop

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quoin.dev/quoin/e2e/interop/lab"
)

// importRule is the command in the manual that moves a program from etcd's client to quoin's. The tests run it as it stands there.
var importRule = regexp.MustCompile(`(?m)^find \. -name '\*\.go' -exec sed -E -i '[^']+' \{\} \+$`)

// applyImportRule moves the program in a directory.
func applyImportRule(t *testing.T, dir string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	command := importRule.Find(page)
	if command == nil {
		t.Fatal("docs/go-client.md has no command for the imports")
	}
	cmd := exec.CommandContext(lab.Context(t), "sh", "-c", string(command))
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// TestImportRuleYieldsExistingPackages applies the rule to every public package of etcd's libraries.
func TestImportRuleYieldsExistingPackages(t *testing.T) {
	t.Parallel()
	const etcd = "go.etcd.io/etcd/"
	list := exec.CommandContext(lab.Context(t), "go", "list", "-e", "-find",
		etcd+"api/v3/...", etcd+"client/v3/...", etcd+"client/pkg/v3/...", etcd+"pkg/v3/...", etcd+"server/v3/...", etcd+"etcdutl/v3/...")
	list.Env, list.Stderr = append(os.Environ(), "GOWORK=off"), os.Stderr
	paths, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	var imports []byte
	for path := range strings.FieldsSeq(string(paths)) {
		if !strings.Contains(path, "/internal") {
			imports = fmt.Appendf(imports, "import %q\n", path)
		}
	}
	file := filepath.Join(t.TempDir(), "imports.go")
	if err := os.WriteFile(file, imports, 0o600); err != nil {
		t.Fatal(err)
	}
	applyImportRule(t, filepath.Dir(file))
	if imports, err = os.ReadFile(file); err != nil {
		t.Fatal(err)
	}
	moved := regexp.MustCompile(`"quoin\.dev/(.+)"`).FindAllStringSubmatch(string(imports), -1)
	for _, match := range moved {
		if files, _ := filepath.Glob(filepath.Join("../../src", match[1], "*.go")); len(files) == 0 {
			t.Errorf("%s does not exist", match[0])
		}
	}
	// The count also catches packages that only share a name with ours, such as server/config.
	if want := 31; len(moved) != want {
		t.Errorf("the rule rewrites %d packages, want %d:\n%s", len(moved), want, imports)
	}
}

// TestProgramsMove builds the programs of a user of etcd's client for both clients, and runs them against quoin.
func TestProgramsMove(t *testing.T) {
	t.Parallel()
	moved := t.TempDir()
	if err := os.CopyFS(moved, os.DirFS("programs")); err != nil {
		t.Fatal(err)
	}
	applyImportRule(t, moved)
	files, err := filepath.Glob("programs/*.go")
	if err != nil || len(files) < 3 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	// An overlay puts the moved files in place of the original ones, in the same module.
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for _, file := range files {
		from, err := filepath.Abs(file)
		if err != nil {
			t.Fatal(err)
		}
		overlay.Replace[from] = filepath.Join(moved, filepath.Base(file))
	}
	data, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	list := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(list, data, 0o600); err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	for name, flags := range map[string][]string{"etcd": nil, "quoin": {"-overlay=" + list}} {
		cmd := exec.CommandContext(lab.Context(t), "go", append(append([]string{"build", "-o", filepath.Join(bin, name)}, flags...), "./programs")...)
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("with the client of %s: %v\n%s", name, err, out)
		}
	}
	m := lab.StartOne(t, lab.Subject(t))
	for program, want := range map[string]string{
		"discovery":  "SERVING\n",
		"election":   "a leads\nb leads\n",
		"lock":       "10 counted\n",
		"watch":      "compacted, list again\nw/a = 3\nw/a was 3\n",
		"swap":       "swapped, was one\nnot swapped, is two\ntrue etcdserver: key is not provided\n",
		"namespace":  "PUT a\n1 key, a, outside team/a\n",
		"kubernetes": "updated\nconflict, it is v2\n1 listed, 1 in all\n",
	} {
		for _, client := range []string{"etcd", "quoin"} {
			out, err := exec.CommandContext(lab.Context(t), filepath.Join(bin, client), "-endpoint", m.Endpoint, program).CombinedOutput()
			if err != nil || string(out) != want {
				t.Errorf("%s with the client of %s: %v\n got %q\nwant %q", program, client, err, out, want)
			}
		}
	}
}
