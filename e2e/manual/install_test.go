//go:build linux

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

// repository is the origin of the user's clone. git redirects it to the checkout's last commit.
const repository = "https://github.com/OWNER/quoin"

// TestInstallClient adds the client to a new module as docs/go-client.md describes. No proxy has quoin.dev here.
func TestInstallClient(t *testing.T) {
	g, u := NewWithT(t), newUser(t)
	// A module cache of its own keeps the checkout's commits out of the real one.
	u.env = append(u.env, "GOMODCACHE="+t.TempDir(), "GOFLAGS=-modcacherw -trimpath", "GOPRIVATE=github.com/OWNER", "GONOSUMDB=*")
	u.run("git clone " + repository)
	const program = `package main; import "quoin.dev/client"; func main() { println(client.GetPrefixRangeEnd("a")) }`
	for _, block := range []string{"clone", "program"} {
		u.run("mkdir " + block + "; cd " + block + "; echo '" + program + "' >main.go; go mod init example\n" + skippedBlock(t, "go-client.md", block))
		g.Expect(u.run("go run -C " + block + " .")).To(Equal("b\n"))
	}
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
