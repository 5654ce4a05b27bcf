package sums

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Issuer signs the identity tokens of GitHub's workflows.
const Issuer = "https://token.actions.githubusercontent.com"

// Identity returns the signer of a version: the release workflow of a repository (https://github.com/OWNER/NAME) at that version's tag.
// release/install.sh derives it in the same way.
func Identity(repository, version string) string {
	return strings.TrimSuffix(repository, "/") + "/.github/workflows/release.yml@refs/tags/v" + version
}

// VerifyBundle uses cosign to check that the release workflow of a repository signed SHA256SUMS for this version.
func VerifyBundle(ctx context.Context, dir, repository, version string) error {
	if !strings.HasPrefix(repository, "https://") {
		return fmt.Errorf("%q is not a repository URL like https://example.com/team/quoin", repository)
	}
	bundle := filepath.Join(dir, Bundle)
	if _, err := os.Stat(bundle); err != nil {
		return fmt.Errorf("the release has no Sigstore bundle: %w", err)
	}
	cosign, err := exec.LookPath("cosign")
	if err != nil {
		return fmt.Errorf("install cosign 3 to verify %s: %w", Bundle, err)
	}
	identity := Identity(repository, version)
	out, err := exec.CommandContext(ctx, cosign, "verify-blob", "--bundle", bundle,
		"--certificate-oidc-issuer", Issuer, "--certificate-identity", identity, filepath.Join(dir, File)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("cosign could not verify that %s signed %s: %w\n%s", identity, File, err, bytes.TrimSpace(out))
	}
	return nil
}
