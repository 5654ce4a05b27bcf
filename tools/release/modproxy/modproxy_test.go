package modproxy_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/mod/zip"

	"quoin.dev/quoin/tools/release/archive"
	"quoin.dev/quoin/tools/release/modproxy"
)

const (
	top     = "../../.."
	version = "0.9.1"
)

// unpacked returns a directory into which the release's module archive has been extracted.
func unpacked(t *testing.T) string {
	t.Helper()
	g := NewWithT(t)
	entries, err := modproxy.Entries(top, version, time.Unix(1_700_000_000, 0))
	g.Expect(err).NotTo(HaveOccurred())
	dir := t.TempDir()
	file := filepath.Join(t.TempDir(), "modules.tar.gz")
	g.Expect(archive.Create(file, time.Unix(0, 0), entries)).To(Succeed())
	out, err := exec.Command("tar", "-xzf", file, "-C", dir).CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred(), string(out))
	return dir
}

// run runs the go command as a user who has only the proxy directory and no checkout. Third-party modules come from the local module cache.
func run(t *testing.T, proxy, dir string, args ...string) string {
	t.Helper()
	g := NewWithT(t)
	cache, err := exec.Command("go", "env", "GOMODCACHE").Output()
	g.Expect(err).NotTo(HaveOccurred())
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-trimpath -modcacherw", "GOSUMDB=off", "CGO_ENABLED=0", "GOBIN="+dir, "GOMODCACHE="+filepath.Join(proxy, "..", "modules"),
		"GOPROXY=file://"+proxy+",file://"+filepath.Join(strings.TrimSpace(string(cache)), "cache", "download"))
	out, err := cmd.CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred(), string(out))
	return string(out)
}

func TestInstallAndGet(t *testing.T) {
	g := NewWithT(t)
	proxy := unpacked(t)

	bin := t.TempDir()
	run(t, proxy, bin, "install", "quoin.dev/server/cmd/quoin@v"+version)
	out, err := exec.Command(filepath.Join(bin, "quoin"), "--version").CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(string(out)).To(ContainSubstring("quoin Version: "))

	program := t.TempDir()
	run(t, proxy, program, "mod", "init", "example.com/program")
	run(t, proxy, program, "get", "quoin.dev/client@v"+version)
	g.Expect(os.WriteFile(filepath.Join(program, "main.go"), []byte(`package main

import "quoin.dev/client"

func main() { println(client.GetPrefixRangeEnd("a")) }
`), 0o600)).To(Succeed())
	g.Expect(run(t, proxy, program, "run", ".")).To(Equal("b\n"))
}

// The go command builds its own zip from a tag, and both zips of a module must have the same checksum.
func TestSameAsFromATag(t *testing.T) {
	g := NewWithT(t)
	root, err := filepath.Abs(top)
	g.Expect(err).NotTo(HaveOccurred())
	changes, err := exec.Command("git", "-C", root, "status", "--porcelain", "--ignored", "src").Output()
	if err != nil || len(changes) > 0 {
		t.Skip("needs a tree that is its commit")
	}
	modules, err := modproxy.Modules(top)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(len(modules)).To(BeNumerically(">=", 7))
	required := ""
	for _, r := range modules[len(modules)-1].File.Require {
		if strings.HasPrefix(r.Mod.Path, "quoin.dev/") {
			required = r.Mod.Version
		}
	}
	entries, err := modproxy.Entries(top, strings.TrimPrefix(required, "v"), time.Unix(0, 0))
	g.Expect(err).NotTo(HaveOccurred())
	for _, m := range modules {
		var want bytes.Buffer
		g.Expect(zip.CreateFromVCS(&want, module.Version{Path: m.Path, Version: required}, root, "HEAD", m.Dir)).To(Succeed())
		for _, e := range entries {
			if e.Name == m.Path+"/@v/"+required+".zip" {
				g.Expect(sum(t, e.Data)).To(Equal(sum(t, want.Bytes())), m.Path)
			}
		}
	}
}

func sum(t *testing.T, packed []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "module.zip")
	if err := os.WriteFile(file, packed, 0o600); err != nil {
		t.Fatal(err)
	}
	sum, err := dirhash.HashZip(file, dirhash.Hash1)
	if err != nil {
		t.Fatal(err)
	}
	return sum
}
