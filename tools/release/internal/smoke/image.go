package smoke

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"quoin.dev/quoin/tools/release/image"
	"quoin.dev/quoin/tools/release/spec"
)

// imageTests lists the `docker run` arguments for each image that has a Docker archive: options precede the image name, and command follows
// it.
var imageTests = []struct {
	variant          image.Variant
	options, command []string
	passed           string
}{
	{
		variant: image.Default,
		options: []string{"--read-only", "--cap-drop", "ALL", "--security-opt", "no-new-privileges", "--volume", "/var/lib/quoin"},
		passed:  "the image stores a key without privileges",
	},
	{
		variant: image.DropIn,
		options: []string{"--volume", "/etcd-data"},
		command: []string{"/usr/local/bin/etcd", "--data-dir=/etcd-data"},
		passed:  "the drop-in image stores a key in a volume that root owns",
	},
}

func testImages(ctx context.Context, dir, scratch, version string, progress func(string)) error {
	for _, t := range imageTests {
		name := t.variant.DockerName(version, spec.Platform{OS: "linux", Arch: runtime.GOARCH})
		file, names := filepath.Join(dir, name), t.variant.LocalNames(version)
		err := inLayout(file, filepath.Join(dir, t.variant.LayoutName(version)), filepath.Join(scratch, name))
		if err == nil {
			err = testImage(ctx, file, names, version, slices.Concat(t.options, names[:1], t.command))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		progress("ok: " + t.passed + ", and is the one in the multi-platform image")
	}
	return nil
}

// testImage loads an archive, which creates the given image names, and tests a container that `docker run` starts with args.
func testImage(ctx context.Context, file string, names []string, version string, args []string) error {
	if _, err := output(ctx, "docker", "load", "--input", file); err != nil {
		return fmt.Errorf("%w\nuse --no-image on a machine without Docker", err)
	}
	cleanup := context.WithoutCancel(ctx)
	defer output(cleanup, "docker", append([]string{"image", "rm"}, names...)...)
	container, err := output(ctx, "docker", append([]string{"run", "--detach", "--pull", "never", "--network", "none"}, args...)...)
	if err != nil {
		return err
	}
	defer output(cleanup, "docker", "rm", "--force", "--volumes", container)
	return exercise(ctx, version, func(program string, args ...string) (string, error) {
		return output(ctx, "docker", append([]string{"exec", container, program}, args...)...)
	})
}

// inLayout checks that the image for `docker load` is one of those that are pushed to the registry. It compares the
// digests of the configurations, which cover the layers.
func inLayout(dockerFile, layoutFile, scratch string) error {
	tested, err := tarball.ImageFromPath(dockerFile, nil)
	if err != nil {
		return err
	}
	want, err := tested.ConfigName()
	if err != nil {
		return err
	}
	index, err := image.ReadLayout(layoutFile, scratch)
	if err != nil {
		return err
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return err
	}
	for _, platform := range manifest.Manifests {
		img, err := index.Image(platform.Digest)
		if err != nil {
			return err
		}
		if got, err := img.ConfigName(); err != nil || got == want {
			return err
		}
	}
	return fmt.Errorf("%s does not contain the image in %s", filepath.Base(layoutFile), filepath.Base(dockerFile))
}
