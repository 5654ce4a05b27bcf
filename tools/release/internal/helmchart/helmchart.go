// Package helmchart packs the Helm chart. Unlike `helm package`, it needs no Helm, and its output depends only on the release.
package helmchart

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"quoin.dev/quoin/tools/release/archive"
	"quoin.dev/quoin/tools/release/spec"
)

const (
	name     = "quoin"
	dir      = "release/chart/" + name
	metadata = "Chart.yaml"
)

// MetadataFile is the path of the chart's Chart.yaml, relative to the repository root.
const MetadataFile = dir + "/" + metadata

// FileName returns the name of a version's archive.
func FileName(version string) string { return name + "-" + version + ".tgz" }

// Write writes the archive into the directory out, and returns its path. It leaves out hidden files, such as those of editors.
func Write(r *spec.Release, out string) (string, error) {
	entries := []archive.Entry{{Name: name + "/LICENSE", Mode: 0o644, File: filepath.Join(r.Root, "LICENSE")}}
	files := os.DirFS(filepath.Join(r.Root, dir))
	err := fs.WalkDir(files, ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.Contains("/"+file, "/.") {
			return err
		}
		data, err := fs.ReadFile(files, file)
		if err == nil && file == metadata {
			data, err = SetVersion(data, r.Version)
		}
		if file == "values.yaml" && r.Origin.Image != "" {
			data = bytes.Replace(data, []byte("  repository: quoin\n"), []byte("  repository: "+r.Origin.Image+"\n"), 1)
		}
		entries = append(entries, archive.Entry{Name: path.Join(name, file), Mode: 0o644, Data: data})
		return err
	})
	if err != nil {
		return "", fmt.Errorf("pack %s: %w", dir, err)
	}
	file := filepath.Join(out, FileName(r.Version))
	return file, archive.Create(file, r.Time, entries)
}

var versionLine = regexp.MustCompile(`(?m)^(version|appVersion): *("?)[^"\n]*"?$`)

// SetVersion sets version and appVersion in the text of a Chart.yaml.
func SetVersion(text []byte, version string) ([]byte, error) {
	if len(versionLine.FindAll(text, -1)) != 2 {
		return nil, fmt.Errorf("%s must have one line each for version and appVersion", metadata)
	}
	return versionLine.ReplaceAll(text, []byte("${1}: ${2}"+version+"${2}")), nil
}
