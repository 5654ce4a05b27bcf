package command

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"quoin.dev/proxy/internal/kit"
)

// Every flag of etcd's gRPC proxy is there, with its type and default.
func TestFlagsOfGRPCProxy(t *testing.T) {
	data, err := os.ReadFile("testdata/grpcproxy_flags.json")
	if err != nil {
		t.Fatal(err)
	}
	var want []struct{ Name, Type, Default string }
	if err := json.Unmarshal(data, &want); err != nil {
		t.Fatal(err)
	}
	flags := (&app{}).grpcProxyStartCommand().Flags()
	for _, w := range want {
		f := flags.Lookup(w.Name)
		if f == nil {
			t.Errorf("--%s is missing", w.Name)
		} else if f.Value.Type() != w.Type || f.DefValue != w.Default {
			t.Errorf("--%s is a %s with default %s, want a %s with %s", w.Name, f.Value.Type(), f.DefValue, w.Type, w.Default)
		}
	}
}

// What can not be honoured is refused with a reason.
func TestRefusedFlagsOfGRPCProxy(t *testing.T) {
	for args, want := range map[string]string{
		"--cert=x":                            "--cert and --key must both be given",
		"--key-file=x":                        "--cert-file and --key-file must both be given",
		"--trusted-ca-file=x":                 "requires TLS",
		"--resolver-prefix=x":                 "invalid resolver-ttl 0",
		"--resolver-ttl=5":                    "requires --resolver-prefix",
		"--metrics-addr=http://":              "expected http://host:port",
		"--metrics-addr=https://127.0.0.1:0":  "requires --cert-file",
		"--auto-tls --tls-min-version=TLS1.0": "--tls-min-version",
		"--endpoints=":                        "no available endpoints",
		"--auto-tls --listen-cipher-suites=X": `unexpected TLS cipher suite "X"`,
		"--auto-tls --listen-cipher-suites=TLS_RSA_WITH_RC4_128_SHA": "all listed suites are insecure",
		"--endpoints=127.0.0.1": "the port is missing",
	} {
		var stderr bytes.Buffer
		line := append([]string{"grpc-proxy", "start", "--listen-addr=127.0.0.1:0", "--data-dir=" + t.TempDir()}, strings.Fields(args)...)
		if code := Run(t.Context(), Process{Name: "quoin-proxy", Args: line, Stdout: &stderr, Stderr: &stderr}); code != 1 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d, %s", args, code, stderr.String())
		}
	}
}

// The proxy runs until it is told to stop, whether there is a cluster or not.
func TestGRPCProxyRunsUntilItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	log := make(lines, 16)
	ended := make(chan int)
	go func() {
		args := []string{"grpc-proxy", "start", "--listen-addr=127.0.0.1:0", "--endpoints=" + kit.ClosingAddress(t)}
		ended <- Run(ctx, Process{Name: "quoin-proxy", Args: args, Stdout: io.Discard, Stderr: log})
	}()
	deadline := time.After(kit.Patience)
	for line := ""; !strings.Contains(line, `"msg":"started gRPC proxy"`); { // scripts that start etcd's proxy wait for this message
		select {
		case line = <-log:
		case <-deadline:
			t.Fatal("the proxy did not log that it started")
		}
	}
	cancel()
	if code := <-ended; code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// lines takes what is written, and drops it when nobody reads.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}
