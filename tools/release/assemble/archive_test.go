package assemble

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quoin.dev/quoin/tools/release/spec"
)

// A binary without an etcd counterpart gets no link. A link with an empty name would make the archive fail to unpack.
func TestArchiveLinks(t *testing.T) {
	dir := t.TempDir()
	r := &spec.Release{Root: "../../..", Version: "0.9.1", Time: time.Unix(1_700_000_000, 0)}
	r.Programs = []spec.Program{{Name: "quoin", EtcdName: "etcd"}, {Name: "quoin-proxy"}}
	r.UnixArchivePrograms = []spec.Program{{Name: "quoin-lab"}}
	if err := Texts(r, dir); err != nil {
		t.Fatal(err)
	}
	m := &run{Release: r, Options: Options{Out: dir}, stage: dir}
	program := filepath.Join(r.Root, "LICENSE") // any file
	if err := m.archive(spec.Platform{OS: "linux", Arch: "amd64"}, "x", map[string]string{"quoin": program, "quoin-proxy": program, "quoin-lab": program}); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("tar", "-tzf", filepath.Join(dir, "x.tar.gz")).Output()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for name := range strings.FieldsSeq(string(out)) {
		if rest, ok := strings.CutPrefix(name, "x/bin/"); ok && rest != "" {
			got = append(got, rest)
		}
	}
	if all := strings.Join(got, " "); all != "etcd quoin quoin-lab quoin-proxy" {
		t.Errorf("bin has %s", all)
	}
	for _, want := range []string{
		"x/systemd/quoin-proxy@.service\n", "x/completions/zsh/_quoin-proxy\n", "x/man/man8/quoin-proxy.8\n",
		"x/systemd/quoin-backup.service\n", "x/completions/zsh/_quoin-backup\n", "x/man/man8/quoin-backup.8\n", "x/kubernetes/backup-sidecar.yaml\n",
		"x/kubernetes/quoin.yaml\n", "x/README.md\n", "x/doc/CHANGELOG.md\n", "x/doc/incidents.md\n",
	} {
		if !strings.Contains(string(out), want) {
			t.Errorf("there is no %s", want)
		}
	}
}
