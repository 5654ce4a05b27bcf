package publish

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

const registryModule = "github.com/google/go-containerregistry"

// PushOptions configure Images and Chart.
type PushOptions struct {
	// Repository is that of the default image, without a tag. Registries accept only lowercase names, so it is converted.
	Repository string
	// Source is the URL of the source repository, for org.opencontainers.image.source. The default is the one in the provenance.
	Source string
	// Sign signs each digest with cosign, which takes its settings, such as COSIGN_KEY, from the environment.
	Sign bool
	Out  io.Writer
}

// prepare checks the options and the release in dir, fills in the defaults, and returns the release's version.
func (o *PushOptions) prepare(dir string) (version string, err error) {
	repository, err := name.NewRepository(strings.ToLower(o.Repository), name.StrictValidation)
	if err != nil {
		return "", fmt.Errorf("%q is not an image repository like example.com/team/quoin: %w", o.Repository, err)
	}
	o.Repository = repository.Name()
	if _, err := exec.LookPath("cosign"); o.Sign && err != nil {
		return "", fmt.Errorf("install cosign 3 to sign: %w", err)
	}
	p, err := publishable(dir)
	if err != nil {
		return "", err
	}
	if o.Source == "" {
		o.Source = p.Origin.Source
	}
	return p.Version, nil
}

func (o *PushOptions) annotations() map[string]string {
	if o.Source == "" {
		return nil
	}
	return map[string]string{"org.opencontainers.image.source": o.Source}
}

// push uploads the only manifest of an OCI layout. It signs the digest that was computed here, not one that the registry reports, and sets
// the tag last, so that no tag names unsigned content even if signing fails.
func (o *PushOptions) push(ctx context.Context, layout string, digest v1.Hash, repository, tag string) error {
	reference := repository + "@" + digest.String()
	if err := crane(ctx, o.Out, "push", layout, reference); err != nil {
		return err
	}
	if o.Sign {
		if err := run(ctx, o.Out, "cosign", "sign", "--yes", "--recursive", reference); err != nil {
			return err
		}
	}
	return crane(ctx, o.Out, "tag", reference, tag)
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
