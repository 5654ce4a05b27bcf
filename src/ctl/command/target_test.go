package command_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/command"
	"quoin.dev/pkg/testkit"
)

// pausedPort returns an address that accepts connections and never responds, like that of a stopped process.
func pausedPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// runPatiently runs a command with a --command-timeout of ten minutes, and fails if it uses that to wait.
func runPatiently(t *testing.T, line, endpoints string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var stdout, stderr strings.Builder
	code := command.Run(ctx, command.Process{
		Name: "quoinctl", Args: append(strings.Fields(line), "--endpoints", endpoints, "--command-timeout=10m", "--dial-timeout=1s"),
		Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr,
	})
	if ctx.Err() != nil {
		t.Errorf("%s still waits", line)
	}
	return result{code: code, stdout: stdout.String(), stderr: stderr.String()}
}

func TestClusterCommandsSkipMembersThatAreDown(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	down, paused := testkit.UnusedAddr(t), pausedPort(t)
	s.members = []*pb.Member{
		{ID: 1, Name: "down", ClientURLs: []string{down}}, {ID: 3, Name: "paused", ClientURLs: []string{paused}}, {ID: 0xbad},
		{ID: 2, Name: "up", ClientURLs: []string{s.address}},
	}
	results := map[string]chan result{}
	for _, line := range []string{"defrag --cluster", "endpoint status --cluster", "endpoint hashkv --cluster", "endpoint health --cluster", "defrag"} {
		done := make(chan result, 1)
		results[line] = done
		go func() { done <- runPatiently(t, line, down+","+paused+","+s.address) }()
	}
	for line, done := range results {
		r := <-done
		if r.code != 1 || !strings.Contains(r.stdout, s.address) || !strings.Contains(r.stderr, down+": connection refused") ||
			!strings.Contains(r.stderr, paused) || strings.Contains(r.stderr, "Skipping member bad") != strings.Contains(line, "--cluster") {
			t.Errorf("%s: %+v", line, r)
		}
	}
}

func TestClusterCommandsWithoutAnyMember(t *testing.T) {
	t.Parallel()
	if r := runPatiently(t, "defrag --cluster", testkit.UnusedAddr(t)); r.code != 1 || !strings.Contains(r.stderr, "connection refused") {
		t.Errorf("%+v", r)
	}
}

func TestClusterCommandsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	s := startServer(t, grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, serve grpc.UnaryHandler) (any, error) {
		if r, ok := req.(*pb.MemberListRequest); ok && r.Linearizable {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return serve(ctx, req)
	}))
	r := runPatiently(t, "endpoint status --cluster", s.address)
	if r.code != 0 || !strings.Contains(r.stdout, s.address) || !strings.Contains(r.stderr, "may be stale") {
		t.Errorf("%+v", r)
	}
}

// Scripts use a long timeout to wait for a member that is starting.
func TestASingleEndpointIsWaitedFor(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	told := &until{text: "Still trying: no member can be reached", reached: cancel}
	command.Run(ctx, command.Process{
		Name: "quoinctl", Args: []string{"defrag", "--endpoints", testkit.UnusedAddr(t), "--command-timeout=10m", "--dial-timeout=100ms"},
		Stdin: strings.NewReader(""), Stdout: &strings.Builder{}, Stderr: told,
	})
	if !told.seen.Load() {
		t.Error("the command does not say why it waits")
	}
}
