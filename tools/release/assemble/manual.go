package assemble

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
)

// manualDir holds the manual in the stage and in archives. It has no subdirectories, because packaged settings name its pages as
// /usr/share/doc/quoin/PAGE.
const manualDir = "doc"

// manualPatterns match the files of the manual in the source tree. BUILD.bazel and release/nix/packages.nix must provide them.
var manualPatterns = []string{"README.md", "CHANGELOG.md", "SECURITY.md", "docs/*.md", "docs/*.png", "docs/*.svg"}

// fileLink matches a Markdown link to another file of the source tree. Its groups are the text, the path and the anchor.
var fileLink = regexp.MustCompile(`\[([^\[\]]*)\]\(([^):#]+)(#[^)]*)?\)`)

// manual writes the manual to manualDir in stage. Beside that, it writes a README.md that links into it, for the top of an archive.
func manual(root, stage string) error {
	tree := os.DirFS(root)
	var files []string
	for _, pattern := range manualPatterns {
		matches, _ := fs.Glob(tree, pattern) // the patterns are valid
		files = append(files, matches...)
	}
	if err := os.MkdirAll(filepath.Join(stage, manualDir), 0o755); err != nil {
		return err
	}
	write := func(file, dir, toManual string) error {
		content, err := fs.ReadFile(tree, file)
		if err != nil {
			return err
		}
		if path.Ext(file) == ".md" {
			content = []byte(relink(file, string(content), files, toManual))
		}
		return os.WriteFile(filepath.Join(dir, path.Base(file)), content, 0o644)
	}
	for _, file := range files {
		if err := write(file, filepath.Join(stage, manualDir), "."); err != nil {
			return err
		}
	}
	return write("README.md", stage, manualDir)
}

// relink points the links in the text of page at the shipped files, which are in dir. A link to any other file becomes text that names it.
func relink(page, text string, shipped []string, dir string) string {
	return fileLink.ReplaceAllStringFunc(text, func(link string) string {
		parts := fileLink.FindStringSubmatch(link)
		label, target, anchor := parts[1], path.Join(path.Dir(page), parts[2]), parts[3]
		if !slices.Contains(shipped, target) {
			return label + " (`" + target + "` in the source tree)"
		}
		return "[" + label + "](" + path.Join(dir, path.Base(target)) + anchor + ")"
	})
}
