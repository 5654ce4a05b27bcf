package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/internal/trial"
	"quoin.dev/quoin/tools/release/archive"
	"quoin.dev/quoin/tools/release/assemble"
	"quoin.dev/quoin/tools/release/spec"
	"quoin.dev/quoin/tools/release/sums"
)

// smallRelease returns a signed release whose binaries are shell scripts, and the path of its public key.
func smallRelease(t *testing.T) (dir, public string) {
	t.Helper()
	g := NewWithT(t)
	dir = t.TempDir()
	name := "quoin-0.9.1-" + runtime.GOOS + "-" + runtime.GOARCH
	var entries []archive.Entry
	for _, program := range []string{"quoin", "quoinctl", "quoinutl", "quoin-proxy", "quoin-backup", "quoin-lab"} {
		entries = append(entries, archive.Entry{Name: name + "/bin/" + program, Mode: 0o755, Data: []byte("#!/bin/sh\necho this is " + program + "\n")})
	}
	g.Expect(archive.Create(filepath.Join(dir, name+".tar.gz"), time.Unix(0, 0), entries)).To(Succeed())
	g.Expect(sums.Write(dir)).To(Succeed())
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	g.Expect(err).NotTo(HaveOccurred())
	keys := t.TempDir()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	g.Expect(err).NotTo(HaveOccurred())
	private := filepath.Join(keys, "key.pem")
	g.Expect(os.WriteFile(private, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600)).To(Succeed())
	der, err = x509.MarshalPKIXPublicKey(key.Public())
	g.Expect(err).NotTo(HaveOccurred())
	public = filepath.Join(keys, "key.pub")
	g.Expect(os.WriteFile(public, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), 0o600)).To(Succeed())
	g.Expect(sums.Sign(dir, private)).To(Succeed())
	return dir, public
}

// install serves the release in dir over HTTP, and runs install.sh against it.
func install(t *testing.T, dir, prefix string, more ...string) (string, error) {
	t.Helper()
	server := httptest.NewServer(http.StripPrefix("/v0.9.1/", http.FileServer(http.Dir(dir))))
	defer server.Close()
	args := append([]string{"../../release/install.sh", "--url", server.URL + "/v0.9.1", "--prefix", prefix}, more...)
	out, err := exec.Command("sh", args...).CombinedOutput()
	return string(out), err
}

func needInstallTools(t *testing.T) {
	t.Helper()
	for _, tool := range []string{"sh", "curl", "openssl", "tar", "awk"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("install.sh needs " + tool + ", which is not here")
		}
	}
}

// TestInstallWorkflowRelease installs a release with a Sigstore bundle and no SHA256SUMS.sig. cosign is a stand-in.
func TestInstallWorkflowRelease(t *testing.T) {
	needInstallTools(t)
	g := NewWithT(t)
	const repository = "https://github.test/owner/quoin"
	dir, public := smallRelease(t)
	g.Expect(os.Rename(filepath.Join(dir, sums.Signature), filepath.Join(dir, sums.Bundle))).To(Succeed())
	prefix := filepath.Join(t.TempDir(), "usr")

	trial.Cosign(t, "exit 1")
	for want, args := range map[string][]string{
		"cosign could not verify":   {"--signed-by", repository},
		"--signed-by needs a value": {"--signed-by", ""},
		"use --signed-by":           {"--key", public},
	} {
		out, err := install(t, dir, prefix, args...)
		g.Expect(err).To(HaveOccurred(), out)
		g.Expect(out).To(ContainSubstring(want))
		g.Expect(prefix).NotTo(BeADirectory())
	}
	g.Expect(install(t, dir, prefix)).To(And(ContainSubstring("no signature was verified"), Not(ContainSubstring("is signed by"))))

	calls := trial.Cosign(t, `test -s "$3"`)
	identity := sums.Identity(repository, "0.9.1")
	g.Expect(install(t, dir, prefix, "--signed-by", repository+"/")).To(ContainSubstring("SHA256SUMS is signed by " + identity + "\n"))
	g.Expect(calls()).To(ContainSubstring("--certificate-identity " + identity + " "))

	for version, supported := range map[string]bool{
		"v2.6.4": false, "v3.0.9": false, "v3.1.2": false, "v3.1.3-rc.1": false, "devel": false, "": false,
		"3.1.3": true, "v3.1.10": true, "v3.10.0": true, "v4.0.0+dirty": true,
	} {
		trial.Command(t, "cosign", "echo 'GitVersion:    "+version+"'")
		out, err := install(t, dir, prefix, "--signed-by", repository)
		g.Expect(err == nil).To(Equal(supported), "cosign %s: %s", version, out)
		err = sums.VerifyBundle(t.Context(), dir, repository, "0.9.1")
		g.Expect(err == nil).To(Equal(supported), "cosign %s: %v", version, err)
	}
}

func TestInstallScript(t *testing.T) {
	needInstallTools(t)
	g := NewWithT(t)
	dir, public := smallRelease(t)
	prefix := filepath.Join(t.TempDir(), "usr")
	out, err := install(t, dir, prefix, "--key", public, "--etcd-names")
	g.Expect(err).NotTo(HaveOccurred(), out)
	g.Expect(out).To(ContainSubstring("installed quoin 0.9.1 in " + prefix + "/bin"))
	for link, program := range map[string]string{"etcd": "quoin", "etcdctl": "quoinctl", "etcdutl": "quoinutl"} {
		ran, err := exec.Command(filepath.Join(prefix, "bin", link)).CombinedOutput()
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(string(ran)).To(Equal("this is " + program + "\n"))
	}

	g.Expect(filepath.Join(prefix, "bin", "quoin-proxy")).To(BeARegularFile())
	g.Expect(filepath.Join(prefix, "bin", "quoin-backup")).To(BeARegularFile())
	g.Expect(filepath.Join(prefix, "bin", "quoin-lab")).To(BeARegularFile())

	// Nothing is installed if the signature or a checksum does not match.
	_, otherKey := smallRelease(t)
	fresh := filepath.Join(t.TempDir(), "usr")
	out, err = install(t, dir, fresh, "--key", otherKey)
	g.Expect(err).To(HaveOccurred())
	g.Expect(out).To(ContainSubstring("SHA256SUMS is not signed by"))
	archives, err := filepath.Glob(filepath.Join(dir, "*.tar.gz"))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.WriteFile(archives[0], []byte("something else"), 0o600)).To(Succeed())
	out, err = install(t, dir, fresh)
	g.Expect(err).To(HaveOccurred())
	g.Expect(out).To(ContainSubstring("nothing was installed"))
	g.Expect(fresh).NotTo(BeADirectory())

	out, err = install(t, t.TempDir(), fresh)
	g.Expect(err).To(HaveOccurred())
	g.Expect(out).To(MatchRegexp(`failed to download \S+/SHA256SUMS\n`))
}

func TestPublishedInstallScriptKnowsItsAddress(t *testing.T) {
	needInstallTools(t)
	g := NewWithT(t)
	dir, _ := smallRelease(t)
	server := httptest.NewServer(http.StripPrefix("/quoin/releases/download/v0.9.1/", http.FileServer(http.Dir(dir))))
	defer server.Close()
	for source, want := range map[string]string{server.URL + "/quoin": "installed quoin 0.9.1", "": "--url is required"} {
		g.Expect(assemble.Installer(&spec.Release{Root: "../..", Version: "0.9.1", Origin: spec.Origin{Source: source}}, dir)).To(Succeed())
		out, _ := exec.Command("sh", filepath.Join(dir, "install.sh"), "--prefix", t.TempDir()).CombinedOutput() // the output tells
		g.Expect(out).To(ContainSubstring(want))
	}
}
