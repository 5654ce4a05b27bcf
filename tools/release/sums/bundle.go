package sums

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/mod/semver"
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
	cosign, err := findCosign(ctx)
	if err != nil {
		return fmt.Errorf("install cosign %s or later to verify %s: %w", minCosign, Bundle, err)
	}
	identity := Identity(repository, version)
	out, err := exec.CommandContext(ctx, cosign, "verify-blob", "--bundle", bundle,
		"--certificate-oidc-issuer", Issuer, "--certificate-identity", identity, filepath.Join(dir, File)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("cosign could not verify that %s signed %s: %w\n%s", identity, File, err, bytes.TrimSpace(out))
	}
	return nil
}

// minCosign is the first version that rejects forged bundles (GHSA-fx35-mq7g-6g98).
const minCosign = "3.1.3"

var cosignVersion = regexp.MustCompile(`(?m)^GitVersion: *v?(\S+)`)

func findCosign(ctx context.Context) (path string, err error) {
	cmd := exec.CommandContext(ctx, "cosign", "version")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", err
	}
	version := "unknown"
	if m := cosignVersion.FindSubmatch(out); m != nil {
		version = string(m[1])
	}
	if semver.Compare("v"+version, "v"+minCosign) < 0 {
		return "", fmt.Errorf("the version of %s is %s", cmd.Path, version)
	}
	return cmd.Path, nil
}
