// Package image writes small container images as archives that containerd imports.
package image

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
)

// Image is an image of one layer for this machine's platform. It runs as root.
type Image struct {
	Tags []string
	// Files maps absolute paths in the image to executable files on this machine.
	Files map[string]string
	// Links maps absolute paths in the image to the targets of symbolic links.
	Links map[string]string
	Cmd   []string
}

// Write writes the image in the format of docker save. The same content gives the same archive.
func Write(path string, img Image) error {
	files := map[string][]byte{}
	for name, source := range img.Files {
		content, err := os.ReadFile(source)
		if err != nil {
			return err
		}
		files[name] = content
	}
	layer, err := archive(files, img.Links)
	if err != nil {
		return err
	}
	config, err := json.Marshal(map[string]any{
		"os": "linux", "architecture": runtime.GOARCH,
		"config": map[string]any{"Cmd": img.Cmd, "Env": []string{"PATH=/usr/local/bin:/bin"}},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
	})
	if err != nil {
		return err
	}
	manifest, err := json.Marshal([]any{map[string]any{"Config": "config.json", "RepoTags": img.Tags, "Layers": []string{"layer.tar"}}})
	if err != nil {
		return err
	}
	whole, err := archive(map[string][]byte{"manifest.json": manifest, "config.json": config, "layer.tar": layer}, nil)
	if err != nil {
		return err
	}
	return os.WriteFile(path, whole, 0o644)
}

func archive(files map[string][]byte, links map[string]string) ([]byte, error) {
	var buffer bytes.Buffer
	w := tar.NewWriter(&buffer)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.WriteHeader(&tar.Header{Name: strings.TrimPrefix(name, "/"), Mode: 0o755, Size: int64(len(files[name]))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(files[name]); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(links)) {
		link := tar.Header{Name: strings.TrimPrefix(name, "/"), Mode: 0o777, Typeflag: tar.TypeSymlink, Linkname: links[name]}
		if err := w.WriteHeader(&link); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return buffer.Bytes(), err
}
