package publish

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"golang.org/x/mod/semver"

	"quoin.dev/quoin/tools/release/image"
)

// Images pushes the multi-platform images of the release in dir, under the names that image.Variant gives them.
//
// Source is added as an annotation of the index. The URL differs between forks and mirrors of one commit, so it is not
// part of the built images. Each platform's manifest, configuration and layers keep the digests that were tested.
func Images(ctx context.Context, dir string, o PushOptions) error {
	version, err := o.prepare(dir)
	if err != nil {
		return err
	}
	for _, v := range image.Variants {
		to, tags := v.Repository(o.Repository), v.Tags(version)
		digest, err := pushImage(ctx, filepath.Join(dir, v.LayoutName(version)), to, tags[0], o)
		if err != nil {
			return err
		}
		if slices.Contains(tags, image.EtcdTag) {
			if err := moveEtcdTag(ctx, to, digest, version, o.Out); err != nil {
				return err
			}
		}
	}
	return nil
}

// moveEtcdTag points image.EtcdTag at a pushed release, unless the repository has a newer one for that tag. This keeps a patch for an older
// release from downgrading users.
func moveEtcdTag(ctx context.Context, repository string, digest v1.Hash, version string, out io.Writer) error {
	var tags strings.Builder
	if err := crane(ctx, &tags, "ls", repository); err != nil {
		return err
	}
	if newer := newerRelease(strings.Fields(tags.String()), version); newer != "" {
		_, err := fmt.Fprintf(out, "%s:%s was not moved, because release %s is newer\n", repository, image.EtcdTag, newer)
		return err
	}
	return crane(ctx, out, "tag", repository+"@"+digest.String(), image.EtcdTag)
}

// newerRelease returns a release among the drop-in image's tags that is newer than version and eligible for image.EtcdTag, or "".
func newerRelease(tags []string, version string) string {
	for _, tag := range tags {
		other, ok := strings.CutPrefix(tag, image.DropIn.Tag(""))
		if ok && semver.Prerelease("v"+other) == "" && semver.Compare("v"+other, "v"+version) > 0 {
			return other
		}
	}
	return ""
}

// pushImage pushes a multi-platform image, and returns the digest of its index.
func pushImage(ctx context.Context, file, repository, tag string, o PushOptions) (digest v1.Hash, err error) {
	tmp, err := os.MkdirTemp("", "quoin-push-")
	if err != nil {
		return digest, err
	}
	defer os.RemoveAll(tmp)
	index, err := image.ReadLayout(file, filepath.Join(tmp, "built"))
	if err != nil {
		return digest, err
	}
	if o.Source != "" {
		index = mutate.Annotations(index, o.annotations()).(v1.ImageIndex)
	}
	if digest, err = index.Digest(); err != nil {
		return digest, err
	}
	annotated := filepath.Join(tmp, "annotated")
	if _, err := layout.Write(annotated, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index})); err != nil {
		return digest, err
	}
	return digest, o.push(ctx, annotated, digest, repository, tag)
}
