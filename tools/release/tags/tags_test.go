package tags_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/internal/trial"
	"quoin.dev/quoin/tools/internal/workspace"
	"quoin.dev/quoin/tools/release/source"
	"quoin.dev/quoin/tools/release/tags"
)

// clone returns a copy of this repository with an empty bare remote called origin.
func clone(t *testing.T) (dir, remote string) {
	t.Helper()
	dir, remote = trial.Repository(t, "../../.."), t.TempDir()
	trial.Git(t, remote, "init", "--quiet", "--bare")
	trial.Git(t, dir, "remote", "add", "origin", remote)
	return dir, remote
}

func push(t *testing.T, dir string, really bool) (string, error) {
	t.Helper()
	w, err := workspace.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err = tags.Push(context.Background(), w, tags.Options{Remote: "origin", Push: really, Out: &out})
	return out.String(), err
}

// signWithSSH generates an SSH key, and configures git to sign and verify with it.
func signWithSSH(t *testing.T, dir string) {
	t.Helper()
	if _, err := exec.LookPath("ssh-keygen"); err != nil {
		t.Skip("there is no ssh-keygen here, which git signs with")
	}
	g := NewWithT(t)
	key := filepath.Join(t.TempDir(), "key")
	out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "trial", "-f", key).CombinedOutput()
	g.Expect(err).NotTo(HaveOccurred(), string(out))
	public, err := os.ReadFile(key + ".pub")
	g.Expect(err).NotTo(HaveOccurred())
	signers := filepath.Join(filepath.Dir(key), "signers")
	g.Expect(os.WriteFile(signers, append([]byte("trial@quoin.dev "), public...), 0o600)).To(Succeed())
	for name, value := range map[string]string{"gpg.format": "ssh", "user.signingkey": key + ".pub", "gpg.ssh.allowedSignersFile": signers} {
		trial.Git(t, dir, "config", name, value)
	}
}

func TestOneSignedTagForEveryModule(t *testing.T) {
	g := NewWithT(t)
	dir, remote := clone(t)
	signWithSSH(t, dir)
	w, err := workspace.Load(dir)
	g.Expect(err).NotTo(HaveOccurred())
	_, err = w.UpdateVersions("v0.9.1")
	g.Expect(err).NotTo(HaveOccurred())
	w, err = workspace.Load(dir)
	g.Expect(err).NotTo(HaveOccurred())

	// A tree with uncommitted changes is not released.
	_, err = push(t, dir, true)
	g.Expect(err).To(MatchError(source.ErrDirty))
	trial.Commit(t, dir)

	out, err := push(t, dir, false)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(out).To(ContainSubstring("dry run"))
	g.Expect(trial.Git(t, dir, "tag")).To(BeEmpty())
	g.Expect(trial.Git(t, remote, "tag")).To(BeEmpty())

	g.Expect(tags.Check(t.Context(), w, "v0.9.1", "0.9.1")).To(MatchError(ContainSubstring("is missing")))

	// The hook logs the tags of each push on one line. With followTags, git would add the root tag to the first push.
	log := filepath.Join(t.TempDir(), "pushes")
	setHook(t, remote, "post-receive", `echo $(cut -d' ' -f3) >>"`+log+`"`)
	trial.Git(t, dir, "config", "push.followTags", "true")
	_, err = push(t, dir, true)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.ReadFile(log)).To(HaveSuffix("\nrefs/tags/v0.9.1\n"), "GitHub ignores a push of more than three tags")

	g.Expect(tags.Check(t.Context(), w, "v0.9.1", "0.9.1")).To(Succeed())
	g.Expect(tags.Check(t.Context(), w, "v0.9.2", "0.9.2")).To(MatchError(ContainSubstring("the modules are at v0.9.1")))
	g.Expect(tags.Check(t.Context(), w, "v0.9.1", "0.9.0")).To(MatchError(ContainSubstring("the binaries report 0.9.0")))
	pushed := strings.Fields(trial.Git(t, remote, "tag"))
	g.Expect(pushed).To(HaveLen(len(w.Released())))
	g.Expect(pushed).To(ContainElements("v0.9.1", "src/api/v0.9.1", "src/server/v0.9.1"))
	head := strings.TrimSpace(trial.Git(t, dir, "rev-parse", "HEAD"))
	for _, tag := range pushed {
		g.Expect(strings.TrimSpace(trial.Git(t, remote, "rev-parse", tag+"^{commit}"))).To(Equal(head))
		trial.Git(t, dir, "verify-tag", tag)
	}

	trial.Git(t, dir, "commit", "--quiet", "--allow-empty", "--message", "later")
	g.Expect(tags.Check(t.Context(), w, "v0.9.1", "0.9.1")).To(MatchError(ContainSubstring("points to " + head)))

	// A version is released once.
	_, err = push(t, dir, true)
	g.Expect(err).To(MatchError(ContainSubstring("exists already here")))
	for _, tag := range pushed {
		trial.Git(t, dir, "tag", "--delete", tag)
	}
	_, err = push(t, dir, true)
	g.Expect(err).To(MatchError(ContainSubstring("exists already at origin")))
}

// If signing or pushing fails, no tag is left behind.
func TestAllOrNothing(t *testing.T) {
	g := NewWithT(t)
	dir, remote := clone(t)
	trial.Git(t, dir, "config", "gpg.format", "ssh")
	trial.Git(t, dir, "config", "user.signingkey", filepath.Join(dir, "nowhere.pub"))
	_, err := push(t, dir, true)
	g.Expect(err).To(MatchError(ContainSubstring("could not be signed")))
	g.Expect(trial.Git(t, dir, "tag")).To(BeEmpty())

	signWithSSH(t, dir)
	setHook(t, remote, "pre-receive", "echo no releases today >&2; exit 1")
	_, err = push(t, dir, true)
	g.Expect(err).To(MatchError(ContainSubstring("no releases today")))
	g.Expect(trial.Git(t, dir, "tag")).To(BeEmpty())
	g.Expect(trial.Git(t, remote, "tag")).To(BeEmpty())

	// Pushed tags never move. If only the root tag fails, it is kept, and the error says how to push it.
	setHook(t, remote, "pre-receive", "! grep -q ' refs/tags/v'")
	_, err = push(t, dir, true)
	g.Expect(err).To(MatchError(ContainSubstring("finish the release with `git push origin refs/tags/v")))
	g.Expect(trial.Git(t, dir, "tag", "--list", "v*")).NotTo(BeEmpty())
}

func setHook(t *testing.T, repository, name, script string) {
	t.Helper()
	g := NewWithT(t)
	g.Expect(os.MkdirAll(filepath.Join(repository, "hooks"), 0o755)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(repository, "hooks", name), []byte("#!/bin/sh\n"+script+"\n"), 0o755)).To(Succeed())
}
