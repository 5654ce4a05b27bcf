package platforms

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// TestInstallFromAClone follows docs/getting-started.md in a container with only git and Go, on a clone of the last commit. The container
// has no route out, so it gets this machine's module cache. To save time, it shares the compiled packages of release builds too.
func TestInstallFromAClone(t *testing.T) {
	debian := loadDebian(t, "git")
	s := newSandbox(t)
	host := func(commands string) string {
		t.Helper()
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", commands)
		cmd.Dir, cmd.Env, cmd.Stderr = root, append(os.Environ(), "GOTOOLCHAIN="+release(t).Go), &stderr
		out, err := cmd.Output()
		s.Expect(err).NotTo(HaveOccurred(), stderr.String())
		return strings.TrimSpace(string(out))
	}
	origin, clone := t.TempDir(), t.TempDir()
	host("git init --bare --initial-branch=main " + origin + "; git -C " + origin + ` fetch --depth=1 "$PWD" HEAD:main`)
	host("go list -deps work") // downloads the modules
	machine := s.start("--volume", origin+":/quoin.git:ro", "--volume", clone+":/root/quoin", "--workdir=/root/quoin", "--tmpfs=/tmp:exec",
		"--volume", host("go env GOROOT")+":/usr/local/go:ro", "--env=PATH=/usr/bin:/usr/local/go/bin",
		"--volume", host("go env GOMODCACHE")+":/root/go/pkg/mod:ro", "--env=GOPROXY=off",
		"--volume", host("go env GOCACHE")+":/root/.cache/go-build", "--env=GOFLAGS=-trimpath", debian, "sleep", "infinity")
	sh := s.shell(machine)
	sh("git clone file:///quoin.git .")
	blocks := regexp.MustCompile("(?s)```sh skip=source\n(.*?)```").FindAllStringSubmatch(sh("cat docs/getting-started.md"), -1)
	s.Expect(blocks).To(HaveLen(2))
	install, build := blocks[0][1], blocks[1][1]

	sh(install + "quoin >/tmp/log 2>&1 &")
	for _, p := range release(t).Programs {
		sh("~/go/bin/" + p.Name + " --help")
	}
	s.execUntilSuccess(machine, "/root/go/bin/quoinctl", "put", "greeting", "hello")
	s.Expect(sh("~/go/bin/quoinctl get greeting")).To(Equal("greeting\nhello"))

	t.Log(sh(build))
	if host("go env GOARCH") == "amd64" { // as in the manual's file names
		for _, file := range regexp.MustCompile(`\bdist/[\w.-]+`).FindAllString(sh("cat docs/*.md"), -1) {
			s.Expect(filepath.Join(clone, file)).To(BeARegularFile())
		}
	}
	t.Log(host("CGO_ENABLED=0 go run -trimpath ./tools/release smoke " + filepath.Join(clone, "dist")))
}
