package manual

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// repository is the Git URL in the manual. These tests redirect it to the checkout, so they see its last commit.
const repository = "https://github.com/OWNER/quoin"

// TestInstallPrograms builds the programs as docs/getting-started.md describes, starting in an empty directory.
func TestInstallPrograms(t *testing.T) {
	g, u := NewWithT(t), newUser(t)
	bin := t.TempDir()
	u.env = append(u.env, "GOBIN="+bin)
	u.run(skippedBlock(t, "getting-started.md", "source"))
	g.Expect(filepath.Glob(filepath.Join(bin, "quoin*"))).To(HaveLen(5))
	g.Expect(u.run(filepath.Join(bin, "quoin") + " --version")).To(ContainSubstring("quoin Version: "))
}

// TestInstallClient adds the client to a new module as docs/go-client.md describes. No proxy has quoin.dev here.
func TestInstallClient(t *testing.T) {
	g, u := NewWithT(t), newUser(t)
	// A module cache of its own keeps the checkout's commits out of the real one.
	u.env = append(u.env, "GOMODCACHE="+t.TempDir(), "GOFLAGS=-modcacherw", "GOPRIVATE=github.com/OWNER", "GONOSUMDB=*")
	const program = `package main; import "quoin.dev/client"; func main() { println(client.GetPrefixRangeEnd("a")) }`
	g.Expect(os.WriteFile(filepath.Join(u.dir, "main.go"), []byte(program), 0o600)).To(Succeed())
	u.run("go mod init example")
	u.run(skippedBlock(t, "go-client.md", "program"))
	g.Expect(u.run("go run .")).To(Equal("b\n"))
}

// user has an empty directory, git and Go. git reaches only local files, and Go only the modules that the checkout has downloaded.
type user struct {
	t   *testing.T
	dir string
	env []string
}

func newUser(t *testing.T) *user {
	t.Helper()
	onlyAtNight(t)
	g := NewWithT(t)
	top, err := filepath.Abs(root)
	g.Expect(err).NotTo(HaveOccurred())
	origin := t.TempDir()
	u := &user{t: t, dir: top, env: append(os.Environ(), "GIT_ALLOW_PROTOCOL=file")}
	u.run("git init --quiet --bare --initial-branch=main " + origin + "; git -C " + origin + " fetch --quiet --update-shallow " + top + " HEAD:main")
	u.run("go list -deps -test $(go list -deps quoin.dev/client)") // downloads what go mod tidy needs for the tests of dependencies
	cache := strings.TrimSpace(u.run("go env GOMODCACHE"))
	u.dir = t.TempDir()
	u.env = append(u.env, "GOPROXY=file://"+filepath.Join(cache, "cache", "download"),
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+origin+".insteadOf", "GIT_CONFIG_VALUE_0="+repository)
	return u
}

func (u *user) run(commands string) string {
	u.t.Helper()
	cmd := exec.CommandContext(u.t.Context(), "bash", "-ec", commands)
	cmd.Dir, cmd.Env = u.dir, u.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

// skippedBlock returns the first block of a page that is marked skip=reason.
func skippedBlock(t *testing.T, name, reason string) string {
	t.Helper()
	markdown, err := os.ReadFile(filepath.Join(root, "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	p, err := parse(bytes.NewReader(markdown))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range p.inOrder() {
		if s.skip == reason {
			return s.commands
		}
	}
	t.Fatalf("%s has no block with skip=%s", name, reason)
	return ""
}
