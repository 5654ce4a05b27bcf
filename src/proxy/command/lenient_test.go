package command

import (
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"

	"quoin.dev/proxy/internal/kit"
)

// syncLog is the log of a running proxy.
type syncLog struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *syncLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *syncLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

var listening = regexp.MustCompile(`"msg":"(?:started gRPC proxy|ready to proxy client requests)","address":"([^"]+)"`)

// startProxy runs a command line until the test ends, and returns the proxy's address.
func startProxy(t *testing.T, command string, flags ...string) (address string, log *syncLog) {
	t.Helper()
	log = new(syncLog)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		args := append([]string{command, "start", "--listen-addr=127.0.0.1:0"}, flags...)
		Run(t.Context(), Process{Name: "quoin-proxy", Args: args, Stdout: io.Discard, Stderr: log})
	}()
	t.Cleanup(func() { <-ended })
	for poll, deadline := time.Tick(time.Millisecond), time.After(kit.Patience); ; {
		if m := listening.FindStringSubmatch(log.String()); m != nil {
			return m[1], log
		}
		select {
		case <-poll:
		case <-ended:
			t.Fatalf("it exited: %s", log)
		case <-deadline:
			t.Fatalf("it did not start: %s", log)
		}
	}
}

func connectTo(t *testing.T, endpoint string) (*client.Client, context.Context) {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), kit.Patience)
	t.Cleanup(func() {
		cancel()
		_ = c.Close()
	})
	return c, ctx
}

// The proxies of etcd 3.7.5 serve clients with each of these command lines.
func TestCommandLinesThatEtcdAccepts(t *testing.T) {
	t.Parallel()
	member := kit.StartMember(t, nil).ClientAddrs()[0].String()
	_, port, _ := net.SplitHostPort(member)
	for line, warning := range map[string]string{
		"grpc-proxy --debug false":                                                "ignoring positional arguments",
		"grpc-proxy --client-crl-file=missing":                                    "ignoring --client-crl-file",
		"grpc-proxy --listen-cipher-suites=X":                                     "ignoring --listen-cipher-suites",
		"grpc-proxy --resolver-ttl=-1":                                            "",
		"grpc-proxy --max-send-bytes=0 --max-recv-bytes=0":                        "",
		"grpc-proxy --max-send-bytes=-1 --max-recv-bytes=-1":                      "",
		"grpc-proxy --max-send-bytes=9223372036854775807":                         "",
		"grpc-proxy --metrics-addr=localhost:0":                                   "",
		"grpc-proxy --metrics-addr=//127.0.0.1:0":                                 "",
		"grpc-proxy --metrics-addr=tcp://127.0.0.1:0":                             "unknown scheme in --metrics-addr",
		"grpc-proxy --endpoints=127.0.0.1,ftp://127.0.0.1:1,MEMBER":               "ignored an invalid endpoint",
		"grpc-proxy --endpoints=:PORT":                                            "",
		"grpc-proxy --endpoints=http://:PORT":                                     "",
		"gateway extra":                                                           "ignoring positional arguments",
		"gateway --retry-delay=-1s":                                               "ignoring a negative --retry-delay",
		"gateway --endpoints=tcp://MEMBER":                                        "",
		"gateway --endpoints=http://MEMBER/v3":                                    "",
		"gateway --endpoints=127.0.0.1:0,127.0.0.1:99999,127.0.0.1:etcd-x,MEMBER": "ignoring an invalid endpoint",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			if !strings.Contains(line, "--endpoints") {
				line += " --endpoints=MEMBER"
			}
			words := strings.Fields(strings.NewReplacer("MEMBER", member, "PORT", port).Replace(line))
			address, log := startProxy(t, words[0], words[1:]...)
			c, ctx := connectTo(t, address)
			if _, err := c.Put(ctx, "k", "v"); err != nil {
				t.Error(err)
			}
			if !strings.Contains(log.String(), warning) {
				t.Errorf("want the warning %q in %s", warning, log)
			}
		})
	}
}

func TestCRLWithoutClientCertificatesIsIgnored(t *testing.T) {
	_, log := startProxy(t, "grpc-proxy", "--endpoints="+kit.ClosingAddress(t), "--auto-tls", "--data-dir="+t.TempDir(), "--client-crl-file=missing")
	if !strings.Contains(log.String(), "ignoring --client-crl-file") {
		t.Errorf("no warning in %s", log)
	}
}

func TestMetricsOnAUnixSocket(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "m")
	startProxy(t, "grpc-proxy", "--endpoints="+kit.ClosingAddress(t), "--metrics-addr=unix://"+socket)
	web := http.Client{Timeout: kit.Patience, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) },
	}}
	r, err := web.Get("http://localhost/livez")
	if err != nil {
		t.Fatal(err)
	}
	if r.Body.Close(); r.StatusCode != http.StatusOK {
		t.Error(r.Status)
	}
}

func TestMemberListPassesThroughWithoutAnAdvertisedURL(t *testing.T) {
	t.Parallel()
	member := kit.StartMember(t, nil).ClientAddrs()[0].String()
	address, _ := startProxy(t, "grpc-proxy", "--endpoints="+member, "--advertise-client-url=")
	var lists [2]*pb.MemberListResponse
	for i, endpoint := range []string{member, address} {
		c, ctx := connectTo(t, endpoint)
		var err error
		if lists[i], err = c.MemberList(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := lists[1].Members, lists[0].Members; len(got) != 1 || got[0].ID != want[0].ID {
		t.Errorf("got %v, want %v", got, want)
	}
}

// With a leasing prefix, the start waits for the cluster.
func TestStopDuringAStartThatWaits(t *testing.T) {
	member, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		if conn, err := member.Accept(); err == nil {
			_ = conn.Close()
		}
	}()
	ended := make(chan int, 1)
	go func() {
		args := []string{"grpc-proxy", "start", "--listen-addr=127.0.0.1:0", "--experimental-leasing-prefix=l/", "--endpoints=" + member.Addr().String()}
		ended <- Run(ctx, Process{Name: "quoin-proxy", Args: args, Stdout: io.Discard, Stderr: io.Discard})
	}()
	select {
	case code := <-ended:
		if code != 0 {
			t.Errorf("exit code %d", code)
		}
	case <-time.After(kit.Patience / 3):
		t.Error("it did not stop")
	}
}

func TestValuesFromAFileOfVariables(t *testing.T) {
	t.Parallel()
	member := kit.StartMember(t, nil).ClientAddrs()[0].String()
	address, _ := startProxy(t, "grpc-proxy",
		"--endpoints=\""+member+"\" # main site\r", "--debug=no\r", "--max-send-bytes=1e6", "--namespace='a' ")
	proxy, ctx := connectTo(t, address)
	if _, err := proxy.Put(ctx, "k", "v"); err != nil {
		t.Fatal(err)
	}
	direct, ctx := connectTo(t, member)
	if r, err := direct.Get(ctx, "'a' k"); err != nil || r.Count != 1 {
		t.Errorf("the namespace was not used as given: %v, %v", r, err)
	}
}
