package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// The go command downloads toolchains into the module cache, and refuses overlays there.
func TestOverlayOfAToolchainInTheModuleCache(t *testing.T) {
	g := NewWithT(t)
	out, err := exec.Command("go", "env", "GOROOT", "GOCACHE").Output()
	g.Expect(err).NotTo(HaveOccurred())
	goroot, gocache, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	modules, dir := t.TempDir(), t.TempDir()
	downloaded := filepath.Join(modules, "toolchain")
	g.Expect(os.Symlink(goroot, downloaded)).To(Succeed())
	for name, value := range map[string]string{
		"GOROOT": downloaded, "GOMODCACHE": modules, "GOCACHE": gocache, "GOTOOLCHAIN": "local", "GOWORK": "off", "XDG_CACHE_HOME": t.TempDir(),
		"PATH": filepath.Join(downloaded, "bin"),
	} {
		t.Setenv(name, value)
	}
	for name, text := range map[string]string{
		"go.mod":    "module example\n",
		"main.go":   "package main\nimport \"container/ring\"\nfunc main() { print(ring.Added) }\n",
		"added.txt": "package ring\nconst Added = \"from the overlay\"\n",
	} {
		g.Expect(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)).To(Succeed())
	}

	toolchain, err := FindToolchain(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	overlay, err := WriteOverlay(dir, map[string]string{filepath.Join(toolchain.Root, "src/container/ring/added.go"): filepath.Join(dir, "added.txt")})
	g.Expect(err).NotTo(HaveOccurred())
	binary, err := Static(t.Context(), Spec{Package: "example", Dir: dir, Overlay: overlay})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(exec.Command(binary).CombinedOutput()).To(BeEquivalentTo("from the overlay"))
}
