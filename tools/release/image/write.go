package image

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"quoin.dev/quoin/tools/release/archive"
	"quoin.dev/quoin/tools/release/spec"
)

// WriteDocker writes the archive for `docker load` and `ctr images import`, which gives the image these names. It does not use
// tarball.MultiWrite, which takes the names in a map.
func (i *Image) WriteDocker(r *spec.Release, file string, names ...string) error {
	manifest, err := i.image.Manifest()
	if err != nil {
		return err
	}
	config, err := i.image.RawConfigFile()
	if err != nil {
		return err
	}
	listed := tarball.Descriptor{Config: manifest.Config.Digest.Hex + ".json", RepoTags: names}
	entries := []archive.Entry{{Name: listed.Config, Mode: 0o644, Data: config}}
	for _, l := range manifest.Layers {
		data, err := i.blob(l.Digest)
		if err != nil {
			return err
		}
		name := l.Digest.Hex + ".tar.gz"
		listed.Layers = append(listed.Layers, name)
		entries = append(entries, archive.Entry{Name: name, Mode: 0o644, Data: data})
	}
	index, err := json.Marshal(tarball.Manifest{listed})
	if err != nil {
		return err
	}
	return archive.Create(file, r.Time, append(entries, archive.Entry{Name: "manifest.json", Mode: 0o644, Data: index}))
}

// blob returns a compressed layer.
func (i *Image) blob(digest v1.Hash) ([]byte, error) {
	l, err := i.image.LayerByDigest(digest)
	if err != nil {
		return nil, err
	}
	content, err := l.Compressed()
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(content)
}

// WriteLayout writes one OCI image layout of several platforms as a tar file.
func WriteLayout(r *spec.Release, file, tag string, images []*Image) error {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, i := range images {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: i.image, Descriptor: v1.Descriptor{
			Platform: &v1.Platform{OS: i.Platform.OS, Architecture: i.Platform.Arch},
		}})
	}
	index = mutate.Annotations(index, annotations(r)).(v1.ImageIndex)
	outer := mutate.AppendManifests(mutate.IndexMediaType(empty.Index, types.OCIImageIndex), mutate.IndexAddendum{
		Add:        index,
		Descriptor: v1.Descriptor{Annotations: map[string]string{"org.opencontainers.image.ref.name": tag}},
	})
	dir, err := os.MkdirTemp("", "quoin-layout-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if _, err := layout.Write(dir, outer); err != nil {
		return err
	}
	entries, err := tree(dir)
	if err != nil {
		return err
	}
	return archive.Create(file, r.Time, entries)
}

func tree(dir string) ([]archive.Entry, error) {
	var entries []archive.Entry
	err := filepath.WalkDir(dir, func(file string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		rel, err := filepath.Rel(dir, file)
		entries = append(entries, archive.Entry{Name: filepath.ToSlash(rel), Mode: 0o644, File: file})
		return err
	})
	return entries, err
}
