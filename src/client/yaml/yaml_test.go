package yaml_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quoin.dev/client"
	"quoin.dev/client/yaml"
	"quoin.dev/pkg/tlsfiles/certtest"
)

func read(t *testing.T, text string) (*client.Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return yaml.NewConfig(path)
}

func TestSettings(t *testing.T) {
	c, err := read(t, `
Endpoints: [a:2379, b:2379]
auto-sync-interval: 1e9
dial-timeout: 5s
dial-keep-alive-time: 30000000000
MaxCallSendMsgSize: 77
username: root
password: 0123
reject-old-cluster: true
max-unary-retries: 3
backoff-jitter-fraction: 0.2
of-a-later-version: {a: b}
insecure-transport: true
`)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Endpoints) != 2 || c.Endpoints[1] != "b:2379" || c.AutoSyncInterval != time.Second || c.DialTimeout != 5*time.Second ||
		c.DialKeepAliveTime != 30*time.Second || c.MaxCallSendMsgSize != 77 || c.Username != "root" || c.Password != "0123" ||
		!c.RejectOldCluster || c.MaxUnaryRetries != 3 || c.BackoffJitterFraction != 0.2 || c.TLS != nil {
		t.Errorf("%+v", c)
	}
}

func TestTLS(t *testing.T) {
	ca := certtest.New(t, "ca")
	leaf := ca.Issue("client")
	c, err := read(t, "cert-file: "+leaf.Cert+"\nkey-file: "+leaf.Key+"\ntrusted-ca-file: "+ca.CA()+"\n")
	if err != nil {
		t.Fatal(err)
	}
	if shown, err := c.TLS.GetClientCertificate(nil); err != nil || !shown.Leaf.Equal(leaf.Certificate) || c.TLS.RootCAs == nil || c.TLS.InsecureSkipVerify {
		t.Errorf("%+v, %v", c.TLS, err)
	}
	if c, err := read(t, ""); err != nil || c.TLS == nil || c.TLS.RootCAs != nil {
		t.Errorf("an empty file: %+v, %v", c, err)
	}
	if c, err := read(t, "insecure-skip-tls-verify: true"); err != nil || !c.TLS.InsecureSkipVerify {
		t.Errorf("without verification: %+v, %v", c, err)
	}
}

// A file that serves old and new clients has both names for the CA.
func TestMisnamedKeyThatDropsNoProtection(t *testing.T) {
	ca := certtest.New(t, "ca").CA()
	for _, text := range []string{"ca-file: x\ntrusted-ca-file: " + ca, "ca-file: x\ninsecure-transport: true", "cert:"} {
		if _, err := read(t, text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"- a":                          `want lines of the form "name: value"`,
		"a: b\ncacert: x":              `line 2: unknown setting "cacert", want "trusted-ca-file"`,
		"dial-timeout: 5":              `line 1: invalid value for "dial-timeout": 5 means nanoseconds; add a unit, as in 5s`,
		"dial-timeout: soon":           `invalid duration "soon"`,
		"endpoints: {a: b}":            "want a list of strings",
		"endpoints: [[a]]":             "want a list of strings",
		"username: [a]":                "want a single value",
		"context: x":                   "can only be set in code",
		"insecure-transport: perhaps":  `invalid syntax`,
		"trusted-ca-file: /there/none": "/there/none",
		"cert-file: /there/none":       "a certificate and its key must be set together",
		"a: [":                         "yaml",
	} {
		if _, err := read(t, text); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "client.yaml") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := yaml.NewConfig(filepath.Join(t.TempDir(), "none")); !os.IsNotExist(err) {
		t.Errorf("no file: %v", err)
	}
}

func TestFileLimit(t *testing.T) {
	const setting = "username: a\n"
	largest := setting + strings.Repeat("#", 1<<20-len(setting))
	if cfg, err := read(t, largest); err != nil || cfg.Username != "a" {
		t.Errorf("got %v", err)
	}
	if _, err := read(t, largest+"#"); err == nil || !strings.Contains(err.Error(), "larger than 1 MiB") {
		t.Errorf("got %v", err)
	}
}
