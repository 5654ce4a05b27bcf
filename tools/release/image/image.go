// Package image builds OCI images of the binaries: a multi-platform layout for registries, and an archive per platform for `docker load`.
package image

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"quoin.dev/quoin/tools/release/archive"
	"quoin.dev/quoin/tools/release/spec"
)

// Contents are the binaries of an image.
type Contents struct {
	Platform spec.Platform
	Programs []spec.Program
	Binaries map[string]string // paths, by program name
	// Uncompressed saves time in tests.
	Uncompressed bool
}

// Image is the image of one platform.
type Image struct {
	Platform spec.Platform
	image    v1.Image
	programs v1.Layer
}

// New builds an image.
func New(r *spec.Release, v Variant, c Contents) (*Image, error) {
	level := gzip.DefaultCompression
	if c.Uncompressed {
		level = gzip.NoCompression
	}
	programs, err := layer(r, programEntries(c.Programs, c.Binaries), level)
	if err != nil {
		return nil, err
	}
	return (&Image{Platform: c.Platform, programs: programs}).As(r, v)
}

// As returns another variant with the same binaries. The two share that layer.
func (i *Image) As(r *spec.Release, v Variant) (*Image, error) {
	baseLayer, err := layer(r, slices.Concat(base(), v.ownFiles(), licenses(r.Root)), gzip.DefaultCompression)
	if err != nil {
		return nil, err
	}
	config, err := config(r, v)
	if err != nil {
		return nil, err
	}
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err = mutate.Append(img,
		mutate.Addendum{Layer: baseLayer, History: history(r, "users, CA certificates, licenses, directories")},
		mutate.Addendum{Layer: i.programs, History: history(r, "programs")})
	if err != nil {
		return nil, err
	}
	file, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	file = file.DeepCopy()
	file.OS, file.Architecture = i.Platform.OS, i.Platform.Arch
	file.Created = v1.Time{Time: r.Time}
	file.Config = *config
	if img, err = mutate.ConfigFile(img, file); err != nil {
		return nil, err
	}
	return &Image{i.Platform, mutate.Annotations(img, annotations(r)).(v1.Image), i.programs}, nil
}

func programEntries(programs []spec.Program, binaries map[string]string) []archive.Entry {
	const dir = "usr/local/bin"
	var entries []archive.Entry
	for _, p := range programs {
		at := dir
		if p.Name == "sh" {
			at = "bin" // callers expect /bin/sh
			entries = append(entries, archive.Entry{Name: "bin/", Mode: 0o755})
		}
		entries = append(entries, archive.Entry{Name: path.Join(at, p.Name), Mode: 0o755, File: binaries[p.Name]})
		if p.EtcdName != "" {
			entries = append(entries, archive.Entry{Name: path.Join(dir, p.EtcdName), Link: p.Name})
		}
	}
	return entries
}

func layer(r *spec.Release, entries []archive.Entry, level int) (v1.Layer, error) {
	var b bytes.Buffer
	if err := archive.Tar(&b, r.Time, entries); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer),
		tarball.WithCompressionLevel(level), tarball.WithCompressedCaching)
}

func config(r *spec.Release, v Variant) (*v1.Config, error) {
	data, err := os.ReadFile(filepath.Join(r.Root, v.configFile()))
	if err != nil {
		return nil, err
	}
	c := new(v1.Config)
	if err := json.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("%s: %w", v.configFile(), err)
	}
	c.Labels = annotations(r)
	return c, nil
}

func annotations(r *spec.Release) map[string]string {
	return map[string]string{
		"org.opencontainers.image.title":    "quoin",
		"org.opencontainers.image.licenses": "Apache-2.0",
		"org.opencontainers.image.version":  r.Version,
		"org.opencontainers.image.revision": r.Commit,
		"org.opencontainers.image.created":  r.Time.Format("2006-01-02T15:04:05Z"),
	}
}

func history(r *spec.Release, what string) v1.History {
	return v1.History{Created: v1.Time{Time: r.Time}, CreatedBy: "tools/release: " + what}
}
