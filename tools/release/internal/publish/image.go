package publish

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"golang.org/x/mod/semver"

	"quoin.dev/quoin/tools/release/image"
)

const registryModule = "github.com/google/go-containerregistry"

// ImageOptions configure Images.
type ImageOptions struct {
	// Repository is the destination without a tag. Registries accept only lowercase names, so it is converted.
	Repository string
	// Source is the URL of the source repository, for org.opencontainers.image.source. It may be empty.
	Source string
	Out    io.Writer
}

// Images pushes the multi-platform images of the release in dir, under the names that image.Variant gives them.
//
// Source is added as an annotation of the index. The URL differs between forks and mirrors of one commit, so it cannot be
// part of a reproducible build. Each platform's manifest, configuration and layers keep the digests that were tested.
func Images(ctx context.Context, dir string, o ImageOptions) error {
	repository, err := name.NewRepository(strings.ToLower(o.Repository), name.StrictValidation)
	if err != nil {
		return fmt.Errorf("%q is not an image repository like REGISTRY/OWNER/quoin: %w", o.Repository, err)
	}
	p, err := publishable(dir)
	if err != nil {
		return err
	}
	for _, v := range image.Variants {
		to, err := name.NewRepository(v.Repository(repository.Name()), name.StrictValidation)
		if err != nil {
			return err
		}
		tags := v.Tags(p.Version)
		if err := push(ctx, filepath.Join(dir, v.LayoutName(p.Version)), to.Tag(tags[0]), o); err != nil {
			return err
		}
		if slices.Contains(tags, image.EtcdTag) {
			if err := moveEtcdTag(ctx, to, p.Version, o.Out); err != nil {
				return err
			}
		}
	}
	return nil
}

// moveEtcdTag points image.EtcdTag at a pushed release, unless the repository has a newer one for that tag. This keeps a patch for an older
// release from downgrading users.
func moveEtcdTag(ctx context.Context, repository name.Repository, version string, out io.Writer) error {
	var tags strings.Builder
	if err := crane(ctx, &tags, "ls", repository.Name()); err != nil {
		return err
	}
	if newer := newerRelease(strings.Fields(tags.String()), version); newer != "" {
		_, err := fmt.Fprintf(out, "%s was not moved, because release %s is newer\n", repository.Tag(image.EtcdTag).Name(), newer)
		return err
	}
	return crane(ctx, out, "tag", repository.Tag(image.DropIn.Tag(version)).Name(), image.EtcdTag)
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

func push(ctx context.Context, file string, tag name.Tag, o ImageOptions) error {
	tmp, err := os.MkdirTemp("", "quoin-push-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	index, err := image.ReadLayout(file, filepath.Join(tmp, "built"))
	if err != nil {
		return err
	}
	if o.Source != "" {
		index = mutate.Annotations(index, map[string]string{"org.opencontainers.image.source": o.Source}).(v1.ImageIndex)
	}
	annotated := filepath.Join(tmp, "annotated")
	if _, err := layout.Write(annotated, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index})); err != nil {
		return err
	}
	return crane(ctx, o.Out, "push", annotated, tag.Name())
}

// crane runs go-containerregistry's command at the version in go.mod. Importing its registry client instead would make
// Docker's CLI a dependency of the release tool, which Bazel and Nix build too.
func crane(ctx context.Context, out io.Writer, args ...string) error {
	version, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Version}}", registryModule).Output()
	if err != nil {
		return fmt.Errorf("go list %s: %w; run this at the top of the repository", registryModule, err)
	}
	program := registryModule + "/cmd/crane@" + strings.TrimSpace(string(version))
	return run(ctx, out, "go", append([]string{"run", program}, args...)...)
}
