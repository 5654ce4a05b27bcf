package publish

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"quoin.dev/quoin/tools/release/internal/helmchart"
)

// chartPath follows the default image's repository. Helm requires that the last element be the chart's name.
const chartPath = "/charts/quoin"

// Chart pushes the Helm chart of the release in dir as an OCI artifact. Unlike with `helm push`, its digest does not depend on the time.
func Chart(ctx context.Context, dir string, o PushOptions) error {
	version, err := o.prepare(dir)
	if err != nil {
		return err
	}
	archive, err := os.ReadFile(filepath.Join(dir, helmchart.FileName(version)))
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "quoin-push-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	digest, err := writeChartLayout(tmp, archive, version, o.annotations())
	if err != nil {
		return err
	}
	return o.push(ctx, tmp, digest, o.Repository+chartPath, version)
}

// writeChartLayout writes an OCI layout with Helm's media types, and returns the digest of its manifest.
func writeChartLayout(dir string, archive []byte, version string, annotations map[string]string) (v1.Hash, error) {
	l, err := layout.Write(dir, empty.Index)
	if err != nil {
		return v1.Hash{}, err
	}
	content, err := writeBlob(l, "application/vnd.cncf.helm.chart.content.v1.tar+gzip", archive)
	if err != nil {
		return v1.Hash{}, err
	}
	config, err := writeJSON(l, "application/vnd.cncf.helm.config.v1+json",
		map[string]string{"apiVersion": "v2", "name": "quoin", "version": version, "appVersion": version})
	if err != nil {
		return v1.Hash{}, err
	}
	manifest, err := writeJSON(l, types.OCIManifestSchema1, v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Config: config, Layers: []v1.Descriptor{content}, Annotations: annotations,
	})
	if err != nil {
		return v1.Hash{}, err
	}
	return manifest.Digest, l.AppendDescriptor(manifest)
}

func writeJSON(l layout.Path, mediaType types.MediaType, value any) (v1.Descriptor, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return v1.Descriptor{}, err
	}
	return writeBlob(l, mediaType, data)
}

func writeBlob(l layout.Path, mediaType types.MediaType, data []byte) (v1.Descriptor, error) {
	digest, size, err := v1.SHA256(bytes.NewReader(data))
	if err != nil {
		return v1.Descriptor{}, err
	}
	return v1.Descriptor{MediaType: mediaType, Digest: digest, Size: size}, l.WriteBlob(digest, io.NopCloser(bytes.NewReader(data)))
}
