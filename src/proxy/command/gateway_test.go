package command_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
	"quoin.dev/proxy/command"
)

func run(ctx context.Context, stderr io.Writer, args ...string) (code int, stdout string) {
	var out bytes.Buffer
	code = command.Run(ctx, command.Process{Name: "quoin-proxy", Args: args, Stdout: &out, Stderr: stderr})
	return code, out.String()
}

// The names and defaults of etcd 3.7, as its help shows them.
func TestGatewayFlags(t *testing.T) {
	code, help := run(t.Context(), io.Discard, "gateway", "start", "--help")
	if code != 0 {
		t.Fatalf("exit code %d", code)
	}
	for name, value := range map[string]string{
		"discovery-srv": "", "discovery-srv-name": "", "endpoints": "[127.0.0.1:2379]", "insecure-discovery": "",
		"listen-addr": `"127.0.0.1:23790"`, "retry-delay": "1m0s", "trusted-ca-file": "",
	} {
		_, rest, found := strings.Cut(help, "\n      --"+name+" ")
		line, _, _ := strings.Cut(rest, "\n")
		if !found || value != "" && !strings.HasSuffix(line, "(default "+value+")") || value == "" && strings.Contains(line, "(default") {
			t.Errorf("--%s is shown as %q", name, line)
		}
	}
}

func TestGatewayMistakes(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	free := testkit.UnusedAddr(t)
	empty := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string]string{
		"quoin-proxy gateway requires a subcommand":        "gateway",
		`unknown command "stop" for "quoin-proxy gateway"`: "gateway stop",
		"takes no arguments":                               "v2 start extra",
		`--endpoints: endpoint "a": expected host:port`:    "gateway start --endpoints=a",
		"--trusted-ca-file: ":                              "gateway start --trusted-ca-file=" + empty,
		"--listen-addr: listen tcp":                        "gateway start --listen-addr=" + taken.Addr().String(),
		"endpoint " + free + " points to this gateway":     "gateway start --listen-addr=" + free + " --endpoints=" + free, // CVE-2020-15114
		"needs a unit":                                     "gateway start --retry-delay=123",
		"Run 'quoin-proxy gateway start --help' for usage": "gateway start --no-such-flag",
	} {
		var stderr bytes.Buffer
		if code, _ := run(t.Context(), &stderr, strings.Fields(args)...); code != 1 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d, %s", args, code, stderr.String())
		}
	}
}

// asProgram makes the test binary run the arguments that it holds.
const asProgram = "QUOIN_TEST_PROXY_ARGS"

func TestMain(m *testing.M) {
	if args := os.Getenv(asProgram); args != "" {
		signal.Reset()
		os.Exit(command.Run(context.Background(), command.Process{Name: "quoin-proxy", Args: strings.Fields(args), Stdout: os.Stdout, Stderr: os.Stderr}))
	}
	os.Exit(m.Run())
}

// TestService: the service manager is told when clients are served. The first SIGTERM lets a request end, the second ends the process.
func TestService(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("services of Windows have no signals")
	}
	member, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	go func() { // an answer without end
		for {
			conn, err := member.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for err := error(nil); err == nil; time.Sleep(10 * time.Millisecond) {
					_, err = io.WriteString(conn, "more\n")
				}
			}()
		}
	}()
	manager, err := net.ListenPacket("unixgram", filepath.Join(t.TempDir(), "notify"))
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+manager.LocalAddr().String(), asProgram+"=gateway start --listen-addr=127.0.0.1:0 --endpoints="+member.Addr().String())
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	var ready struct{ Msg, Address string }
	if err := json.NewDecoder(stderr).Decode(&ready); err != nil || ready.Msg != "ready to proxy client requests" {
		t.Fatalf("got %+v, %v", ready, err)
	}
	told := make([]byte, 100)
	if err := manager.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if n, _, err := manager.ReadFrom(told); err != nil || string(told[:n]) != "READY=1" {
		t.Errorf("the service manager was told %q, %v", told[:n], err)
	}
	client, err := net.Dial("tcp", ready.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	read := func() error {
		_ = client.SetReadDeadline(time.Now().Add(10 * time.Second))
		_, err := client.Read(make([]byte, 100))
		return err
	}
	if err := read(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	for { // until it listens no more
		conn, err := net.Dial("tcp", ready.Address)
		if err != nil {
			break
		}
		_ = conn.Close()
		time.Sleep(time.Millisecond)
	}
	if err := read(); err != nil {
		t.Errorf("the answer ended with the first signal: %v", err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil || err.Error() != "signal: terminated" {
		t.Errorf("the process ended with %v", err)
	}
}
