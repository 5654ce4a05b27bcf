package policy

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	. "github.com/onsi/gomega"
)

var (
	// commandText matches what a reader copies from Markdown: fenced blocks of commands or YAML, and indented lines.
	commandText = regexp.MustCompile("(?ms)^ *```(sh|yaml).*?```|^    [^\n]*")
	// placeholder matches a word that the reader would have to replace. A shell variable is not one.
	placeholder = regexp.MustCompile(`(?m)(^|[ /|"'=:@]|quoin[-_])v?(OWNER|REGISTRY|REPOSITORY|VERSION|REVISION|X)([-/."' ]|$)`)
	// unbuiltFile matches a release's file that is named without dist/, where the manual builds it.
	unbuiltFile = regexp.MustCompile(`\s(\./)?quoin[-_]\d\S*\.(deb|rpm|tar|tgz|zip)`)
)

func uncopyable(commands string) []string {
	return append(placeholder.FindAllString(commands, -1), unbuiltFile.FindAllString(commands, -1)...)
}

// TestCommandsCanBeCopied checks the manual, and the scripts, units, manifests and chart that a release ships.
func TestCommandsCanBeCopied(t *testing.T) {
	g := NewWithT(t)
	for _, pattern := range []string{
		"*.md", "docs/*.md", "release/*.md", "release/*.sh", "release/*.service", "release/*.env", "release/kubernetes/*",
		"release/chart/quoin/*.*", "release/chart/quoin/templates/*.*",
	} {
		files, err := filepath.Glob(filepath.Join(root, pattern))
		g.Expect(files, err).NotTo(BeEmpty(), pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			g.Expect(err).NotTo(HaveOccurred())
			blocks := []string{string(text)}
			if filepath.Ext(file) == ".md" {
				blocks = commandText.FindAllString(string(text), -1)
			}
			for _, block := range blocks {
				for _, found := range uncopyable(block) {
					t.Errorf("%s: a reader cannot copy %q; name a file in dist/, or use a variable like ${REGISTRY:?}", file, found)
				}
			}
		}
	}
}

func TestUncopyable(t *testing.T) {
	for command, bad := range map[string]bool{
		"git clone https://git.test/OWNER/quoin":     true,
		"--set image.repository=REGISTRY/quoin":      true,
		"go get quoin.dev/client@vX":                 true,
		"dpkg -i dist/quoin_VERSION-1_amd64.deb":     true,
		"apt install ./quoin_1.2.3-1_amd64.deb":      true,
		"apt install ./dist/quoin_1.2.3-1_amd64.deb": false,
		`REGISTRY=a; echo "${REGISTRY:?}/quoin"`:     false,
		"curl -X PUT $IMAGE_REGISTRY/v2":             false,
	} {
		NewWithT(t).Expect(uncopyable(command) != nil).To(Equal(bad), command)
	}
}
