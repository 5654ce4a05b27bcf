package verify_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/internal/trial"
	"quoin.dev/quoin/tools/release/provenance"
	"quoin.dev/quoin/tools/release/source"
	"quoin.dev/quoin/tools/release/spec"
	"quoin.dev/quoin/tools/release/sums"
	"quoin.dev/quoin/tools/release/verify"
)

// release creates a directory that looks like a release of commit.
func release(t *testing.T, commit string) string { return releaseFrom(t, commit, spec.Origin{}) }

func releaseFrom(t *testing.T, commit string, origin spec.Origin) string {
	t.Helper()
	g := NewWithT(t)
	dir := t.TempDir()
	g.Expect(os.WriteFile(filepath.Join(dir, "artifact"), []byte("bytes"), 0o600)).To(Succeed())
	r := &spec.Release{Version: "0.9.1", Commit: commit, Time: time.Unix(1_700_000_000, 0), Builder: "urn:test", Origin: origin,
		Platforms: []spec.Platform{{OS: "linux", Arch: "amd64"}}}
	_, err := provenance.Write(r, dir, nil)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(sums.Write(dir)).To(Succeed())
	return dir
}

func TestWhatCanNotBeVerified(t *testing.T) {
	g := NewWithT(t)
	const commit = "0123456789abcdef0123456789abcdef01234567"
	check := func(dir string) error {
		return verify.Release(context.Background(), dir, verify.Options{Repository: "../../..", Progress: func(string) {}})
	}
	g.Expect(check(t.TempDir())).To(MatchError(os.ErrNotExist))
	g.Expect(check(release(t, commit))).To(MatchError(ContainSubstring("commit " + commit + " is not in this clone, fetch it first")))
	g.Expect(check(release(t, commit+source.Dirty))).To(MatchError(ContainSubstring("only --source can name that tree")))

	changed := release(t, commit)
	g.Expect(os.WriteFile(filepath.Join(changed, "artifact"), []byte("other"), 0o600)).To(Succeed())
	g.Expect(check(changed)).To(MatchError(ContainSubstring("artifact was changed after the release")))
}

// TestWorkflowRelease verifies the files that the workflow publishes, which include the Sigstore bundle. The go command is
// a stand-in that copies the release, if it is asked for the toolchain that the released tree pins.
func TestWorkflowRelease(t *testing.T) {
	g := NewWithT(t)
	const commit = "0123456789abcdef0123456789abcdef01234567"
	dir, tree := release(t, commit), t.TempDir()
	g.Expect(os.WriteFile(filepath.Join(dir, "SHA256SUMS.sigstore.json"), []byte("{}"), 0o600)).To(Succeed())
	g.Expect(os.Mkdir(filepath.Join(tree, "release"), 0o755)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(tree, "release", "table.json"), []byte(`{"go": "go1.2.3", "other": 1}`), 0o600)).To(Succeed())
	trial.Command(t, "go", `for out; do :; done; [ "$GOTOOLCHAIN" = go1.2.3 ] && cp -R "`+release(t, commit)+`" "$out"`)
	var lines []string
	o := verify.Options{Source: tree, Progress: func(line string) { lines = append(lines, line) }}
	g.Expect(verify.Release(t.Context(), dir, o)).To(Succeed())
	g.Expect(lines).To(ContainElement(HavePrefix("no signature was verified")))

	o.SignedBy = "https://github.test/owner/quoin"
	calls := trial.Cosign(t, "")
	g.Expect(verify.Release(t.Context(), dir, o)).To(Succeed())
	g.Expect(calls()).To(ContainSubstring("--certificate-identity " + o.SignedBy + "/.github/workflows/release.yml@refs/tags/v0.9.1 "))
	trial.Cosign(t, "echo wrong signer; exit 1")
	g.Expect(verify.Release(t.Context(), dir, o)).To(MatchError(ContainSubstring("wrong signer")))
}

func TestRebuildHasTheSameOrigin(t *testing.T) {
	g := NewWithT(t)
	rebuild := func(origin spec.Origin) (statement []byte, command string) {
		dir := releaseFrom(t, "0123456789abcdef0123456789abcdef01234567", origin)
		calls := trial.Command(t, "go", `for out; do :; done; cp -R "`+dir+`" "$out"`)
		g.Expect(verify.Release(t.Context(), dir, verify.Options{Source: "../../..", Progress: func(string) {}})).To(Succeed())
		statement, err := os.ReadFile(filepath.Join(dir, "quoin-0.9.1.provenance.json"))
		g.Expect(statement, err).NotTo(ContainSubstring("quoin.dev"))
		return statement, calls()
	}
	statement, command := rebuild(spec.Origin{Source: "https://git.test/team/quoin", Image: "registry.test/quoin"})
	g.Expect(statement).To(ContainSubstring(`"uri": "git+https://git.test/team/quoin"`))
	g.Expect(command).To(ContainSubstring("--source https://git.test/team/quoin --image registry.test/quoin "))
	statement, command = rebuild(spec.Origin{})
	g.Expect(statement).NotTo(ContainSubstring("git+"))
	g.Expect(command).NotTo(ContainSubstring("--source"))
}

func TestCompareNamesTheFile(t *testing.T) {
	g := NewWithT(t)
	a, b := release(t, "0123456789abcdef0123456789abcdef01234567"), release(t, "0123456789abcdef0123456789abcdef01234567")
	quiet := func(string) {}
	g.Expect(verify.Compare(a, b, quiet)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(b, "artifact"), []byte("bytEs"), 0o600)).To(Succeed())
	g.Expect(verify.Compare(a, b, quiet)).To(MatchError("first difference: artifact > byte 3 of 5 is 0x65 in the release and 0x45 in the rebuild"))
	g.Expect(os.Remove(filepath.Join(b, "artifact"))).To(Succeed())
	g.Expect(verify.Compare(a, b, quiet)).To(MatchError("artifact is only in the release"))
	g.Expect(verify.Compare(b, a, quiet)).To(MatchError("artifact is only in the rebuild"))
}

// Verification uses the commit, and ignores uncommitted changes in the working tree.
func TestCheckout(t *testing.T) {
	g := NewWithT(t)
	repository := trial.Repository(t, "../../..")
	t.Setenv("SOURCE_DATE_EPOCH", "315532800") // as in `nix develop`
	c, err := source.Read(repository)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(c.Dirty).To(BeFalse())
	g.Expect(c.Time).To(Equal(time.Unix(1_700_000_000, 0).UTC()))
	g.Expect(os.WriteFile(filepath.Join(repository, "LICENSE"), []byte("other"), 0o600)).To(Succeed())
	c, err = source.Read(repository)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(c.Name()).To(HaveSuffix("-dirty"))

	dir := filepath.Join(t.TempDir(), "checkout")
	g.Expect(source.Checkout(context.Background(), repository, c.Hash, dir)).To(Succeed())
	license, err := os.ReadFile(filepath.Join(dir, "LICENSE"))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(string(license)).To(ContainSubstring("Apache License"))
}
