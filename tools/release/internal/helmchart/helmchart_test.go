package helmchart

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/kubetools"
	"quoin.dev/quoin/tools/release/spec"
)

const root = "../../../.."

func pack(t *testing.T, root string) string {
	t.Helper()
	file, err := Write(&spec.Release{Root: root, Version: "0.9.1-rc.1", Time: time.Unix(1_700_000_000, 0)}, t.TempDir())
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return file
}

func TestHelmAcceptsTheArchive(t *testing.T) {
	g := NewWithT(t)
	binary, err := kubetools.Helm(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	helm := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		g.Expect(err).NotTo(HaveOccurred(), string(out))
		return string(out)
	}
	file := pack(t, root)
	g.Expect(filepath.Base(file)).To(Equal("quoin-0.9.1-rc.1.tgz"))
	helm("lint", "--strict", file)
	g.Expect(helm("show", "chart", file)).To(And(ContainSubstring("\nversion: 0.9.1-rc.1\n"), ContainSubstring("\nappVersion: 0.9.1-rc.1\n")))
	g.Expect(helm("template", "quoin", file)).To(MatchRegexp(`image: "?quoin:0\.9\.1-rc\.1"?\n`))
}

// TestArchiveDependsOnlyOnContents packs a copy with other times and modes, and with hidden files.
func TestArchiveDependsOnlyOnContents(t *testing.T) {
	g, other := NewWithT(t), t.TempDir()
	g.Expect(os.CopyFS(filepath.Join(other, dir), os.DirFS(filepath.Join(root, dir)))).To(Succeed())
	license, err := os.ReadFile(filepath.Join(root, "LICENSE"))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.WriteFile(filepath.Join(other, "LICENSE"), license, 0o600)).To(Succeed())
	g.Expect(os.Chmod(filepath.Join(other, MetadataFile), 0o700)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(other, dir, "templates", ".statefulset.yaml.swp"), nil, 0o600)).To(Succeed())
	want, err := os.ReadFile(pack(t, root))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.ReadFile(pack(t, other))).To(Equal(want))
}

func TestSetVersion(t *testing.T) {
	g := NewWithT(t)
	const others = "apiVersion: v2\nkubeVersion: \">=1.27.0-0\"\ndependencies:\n  version: 1.0.0\n"
	g.Expect(SetVersion([]byte(others+"version: 0.1.0\nappVersion: \"0.1.0\"\n"), "1.2.3")).
		To(BeEquivalentTo(others + "version: 1.2.3\nappVersion: \"1.2.3\"\n"))
	g.Expect(SetVersion([]byte(others+"version: 0.1.0\n"), "1.2.3")).Error().To(MatchError(ContainSubstring("appVersion")))
}
