package command_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/proxy/command"
	"quoin.dev/server/config"
	"quoin.dev/server/embed"
)

// secureMember starts a member that wants a certificate of every client.
func secureMember(t *testing.T, ca *certtest.Authority) string {
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	server := ca.Issue("member")
	cfg.Security.ClientTLS = config.TLSFiles{CertFile: server.Cert, KeyFile: server.Key, TrustedCAFile: ca.CA(), ClientCertAuth: true}
	cfg.ListenPeerURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenClientURLs = []url.URL{{Scheme: "https", Host: "127.0.0.1:0"}}
	s, err := embed.Start(cfg, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return "https://" + s.ClientAddrs()[0].String()
}

// TestV2Start runs the command with TLS on both sides until it is told to end.
func TestV2Start(t *testing.T) {
	ca := certtest.New(t, "ca")
	nameless, own := ca.Issue(""), ca.Issue("server")
	ctx, stop := context.WithCancel(t.Context())
	lines, log := io.Pipe()
	code := make(chan int, 1)
	go func() {
		defer log.Close()
		code <- command.Run(ctx, command.Process{Name: "quoin-proxy", Stdout: io.Discard, Stderr: log, Args: []string{
			"v2", "start", "--endpoints", secureMember(t, ca), "--cert", nameless.Cert, "--key", nameless.Key, "--cacert", ca.CA(),
			"--listen-addr", "127.0.0.1:0", "--cert-file", own.Cert, "--key-file", own.Key, "--trusted-ca-file", ca.CA(),
		}})
	}()
	var address string
	for in := bufio.NewScanner(lines); address == "" && in.Scan(); {
		var line struct{ Address string }
		if err := json.Unmarshal(in.Bytes(), &line); err != nil {
			t.Errorf("%s: %v", in.Text(), err)
		}
		address = line.Address
	}
	go func() { _, _ = io.Copy(io.Discard, lines) }()
	shown, err := tls.LoadX509KeyPair(own.Cert, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Cert)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{shown}}}}
	resp, err := client.PostForm(address+"/v2/keys/a", url.Values{"value": {"x"}})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusCreated {
		t.Errorf("got %s", resp.Status)
	}
	anonymous := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	if resp, err := anonymous.Get(address + "/version"); err == nil {
		t.Errorf("served somebody without a certificate: %s", resp.Status)
	}
	stop()
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
}

func TestV2StartRefuses(t *testing.T) {
	ca := certtest.New(t, "ca")
	named := ca.Issue("alice")
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string]string{
		"--listen-addr":               "--listen-addr nowhere",
		"greater than 0":              "--max-waits 0",
		"must both be given":          "--user root",
		"--cert and --key":            "--cert " + named.Cert,
		"no such file":                "--user root --password-file missing",
		"is empty":                    "--user root --password-file " + os.DevNull,
		"set --cert-file":             "--trusted-ca-file " + ca.CA(),
		"--tls-min-version":           "--tls-min-version 9",
		"common name":                 "--cert " + named.Cert + " --key " + named.Key,
		"takes no arguments":          "now",
		"only of slashes":             "--prefix / --listen-addr 127.0.0.1:0",
		"unknown flag: --no-such":     "--no-such",
		"webguard":                    "--cors nonsense --listen-addr 127.0.0.1:0",
		"unknown command \"restart\"": "",
	} {
		var log strings.Builder
		line := append([]string{"v2", "start"}, strings.Fields(args)...)
		if args == "" {
			line = []string{"v2", "restart"}
		}
		code := command.Run(t.Context(), command.Process{Name: "quoin-proxy", Args: line, Stdout: io.Discard, Stderr: &log})
		if code != 1 || !strings.Contains(log.String(), want) {
			t.Errorf("%v: %d, %s; want %s", line, code, log.String(), want)
		}
	}
}

func TestV2Load(t *testing.T) {
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	local := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.ListenPeerURLs, cfg.ListenClientURLs = local, local
	s, err := embed.Start(cfg, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, []byte(`{"key":"/a","dir":true}`+"\n"+`{"key":"/a/b","value":"x"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"2 keys and directories created, 0 already existed, 0 expired\n", "0 keys and directories created, 2 already existed, 0 expired\n"} {
		var out, log strings.Builder
		args := []string{"v2", "load", file, "--endpoints", s.ClientAddrs()[0].String()}
		if code := command.Run(t.Context(), command.Process{Name: "quoin-proxy", Args: args, Stdout: &out, Stderr: &log}); code != 0 || out.String() != want {
			t.Errorf("exit code %d: got %s%s, want %s", code, out.String(), log.String(), want)
		}
	}
	var log strings.Builder
	if code := command.Run(t.Context(), command.Process{Name: "quoin-proxy", Args: []string{"v2", "load"}, Stdout: io.Discard, Stderr: &log}); code != 1 || !strings.Contains(log.String(), "requires one file") {
		t.Errorf("without a file: %d, %s", code, log.String())
	}
}
