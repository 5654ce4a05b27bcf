package platforms

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/release/image"
)

// composeProject returns a function that runs Compose on a file. It skips the test if Compose is missing.
func composeProject(t *testing.T, project, file string) func(args string) (string, error) {
	t.Helper()
	command := []string{"docker", "compose"}
	if _, err := docker("compose", "version"); err != nil {
		command = []string{"docker-compose"}
		if _, err := exec.LookPath(command[0]); err != nil {
			t.Skip("Docker Compose is not installed")
		}
	}
	return func(args string) (string, error) {
		all := slices.Concat(command[1:], []string{"--project-name=" + project, "--file=" + file}, strings.Fields(args))
		out, err := exec.Command(command[0], all...).CombinedOutput()
		return string(out), err
	}
}

// TestCompose runs the Compose file of docs/getting-started.md.
func TestCompose(t *testing.T) {
	g := NewWithT(t)
	engine(t)
	page, err := os.ReadFile(filepath.Join(root, "docs", "getting-started.md"))
	g.Expect(err).NotTo(HaveOccurred())
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)
	g.Expect(block).NotTo(BeNil(), "the page has no Compose file")
	setting := "image: " + loadVariant(t, image.Default) + "\n  labels: [" + label + "]"
	file := filepath.Join(t.TempDir(), "compose.yaml")
	g.Expect(os.WriteFile(file, regexp.MustCompile(`image: \S+`).ReplaceAllLiteral(block[1], []byte(setting)), 0o600)).To(Succeed())

	compose := composeProject(t, "quoin-test", file)
	t.Cleanup(func() { _, _ = compose("down --volumes") })
	for _, use := range [][2]string{{"put kept here", "OK\n"}, {"get kept", "kept\nhere\n"}} {
		out, err := compose("up --detach")
		g.Expect(err).NotTo(HaveOccurred(), out)
		g.Eventually(compose, "60s", "200ms").WithArguments("exec -T node1 quoinctl status").Should(HavePrefix("healthy: 3 of 3"))
		g.Expect(compose("exec -T node2 quoinctl " + use[0])).To(Equal(use[1]))
		out, err = compose("down")
		g.Expect(err).NotTo(HaveOccurred(), out)
	}
}
