//go:build linux

// Package manual runs the commands of docs/kubernetes.md on control-plane nodes.
package manual

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/testimage"
	releaseimage "quoin.dev/quoin/tools/release/image"
)

// Headings of the page.
const (
	Replace  = "Replace etcd in a kubeadm cluster"
	RollBack = "Roll back to etcd"
	BackUp   = "Back up a control plane"

	title = "Kubernetes"
)

var (
	shellBlock  = regexp.MustCompile("(?ms)^```sh[^\n]*\n(.*?)^```")
	archiveName = regexp.MustCompile(`\S+\.docker\.tar`)
)

// Blocks returns the blocks of commands that a reader sees below a heading.
func Blocks(heading string) (blocks []string, err error) {
	root, err := build.Root()
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "kubernetes.md"))
	if err != nil {
		return nil, err
	}
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range shellBlock.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) == 0 {
		return nil, fmt.Errorf("there are no commands below %q", heading)
	}
	return blocks, nil
}

// Run runs commands as root, with the variables from the top of the page. It stops at the first that fails.
func Run(ctx context.Context, n *nodes.Node, commands ...string) (string, error) {
	variables, err := Blocks(title)
	if err != nil {
		return "", err
	}
	return n.Run(ctx, "bash", "-ec", "cd\n"+strings.Join(append(variables, commands...), "\n"))
}

// WriteImage puts the archive of the drop-in image where the commands expect it, and returns the image's names.
func WriteImage(ctx context.Context, n *nodes.Node) (names []string, err error) {
	blocks, err := Blocks(Replace)
	if err != nil {
		return nil, err
	}
	archive := n.Path("root/" + archiveName.FindString(blocks[0]))
	if err := os.MkdirAll(filepath.Dir(archive), 0o755); err != nil {
		return nil, err
	}
	return testimage.Write(ctx, archive, testimage.Options{Variant: releaseimage.DropIn})
}
