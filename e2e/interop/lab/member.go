package lab

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/internal/launch"
)

const (
	// waitTimeout bounds a wait for a member to start or to exit.
	waitTimeout  = time.Minute
	probeTimeout = 3 * time.Second
)

// Member is one server and its data directory. Its methods fail the test that they are given instead of returning an error.
type Member struct {
	*launch.Member
	Kind      Kind     // of the process that runs or ran last
	Endpoint  string   // host:port for clients
	As        Identity // who the lab is to the member
	ID        uint64   // set by StartRelayed
	authority *certtest.Authority
}

// Absent returns a member that has only a peer URL. It can be added to a cluster, but never started.
func Absent(peerURL string) *Member { return &Member{Member: &launch.Member{PeerURL: peerURL}} }

// start runs the process without waiting for it to be ready.
func (m *Member) start(t testing.TB, kind Kind, flags ...string) {
	t.Helper()
	m.Kind, m.Binary = kind, Binary(t, string(kind))
	must(t, m.Launch(t.Context(), flags...))
}

// awaitReady waits for the response to a linearizable read, which needs a leader.
func (m *Member) awaitReady(t testing.TB) {
	t.Helper()
	m.awaitRead(t, false)
}

func (m *Member) awaitRead(t testing.TB, serializable bool) {
	t.Helper()
	kv := etcdserverpb.NewKVClient(m.Conn(t))
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must(t, m.WaitUntil(ctx, launch.PollInterval, func() error {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		_, err := kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("ready?"), Serializable: serializable}, grpc.WaitForReady(true))
		return err
	}))
}

// Start runs the member as the given kind, on its directory and its ports, and waits until it responds. The flags apply to this
// start only.
func (m *Member) Start(t testing.TB, kind Kind, flags ...string) {
	t.Helper()
	m.start(t, kind, flags...)
	m.awaitReady(t)
}

// StartLearner is Start for a learner, which serves no linearizable reads.
func (m *Member) StartLearner(t testing.TB, kind Kind) {
	t.Helper()
	m.start(t, kind)
	m.awaitRead(t, true)
}

// Joins makes the member join the cluster with this member list at its next start.
func (m *Member) Joins(members []*etcdserverpb.Member) { launch.Join(m.Member, members) }

// Refuses runs the member, and expects it to exit with an error.
func (m *Member) Refuses(t testing.TB, kind Kind) {
	t.Helper()
	m.start(t, kind)
	if m.awaitExit(t) == 0 {
		t.Errorf("%s (%s) exited with code 0", m.Name, m.Kind)
	}
}

// AwaitEnd expects the member to exit by itself, with code 0.
func (m *Member) AwaitEnd(t testing.TB) {
	t.Helper()
	if code := m.awaitExit(t); code != 0 {
		t.Fatalf("%s (%s) exited with code %d", m.Name, m.Kind, code)
	}
}

func (m *Member) awaitExit(t testing.TB) (code int) {
	t.Helper()
	select {
	case <-m.Ended():
	case <-time.After(waitTimeout):
		t.Fatalf("%s (%s) did not exit within %v", m.Name, m.Kind, waitTimeout)
	}
	return m.ExitCode()
}

// Stop sends SIGTERM and waits for the exit. The member must still be running.
func (m *Member) Stop(t testing.TB) {
	t.Helper()
	m.expectRunning(t)
	must(t, m.Member.Stop())
}

// Kill is Stop with SIGKILL.
func (m *Member) Kill(t testing.TB) {
	t.Helper()
	m.expectRunning(t)
	must(t, m.Member.Kill())
}

func (m *Member) expectRunning(t testing.TB) {
	t.Helper()
	if !m.Running() {
		t.Fatalf("%s (%s) is not running", m.Name, m.Kind)
	}
}

// Signal sends a signal that does not end the process, such as SIGSTOP.
func (m *Member) Signal(t testing.TB, sig syscall.Signal) {
	t.Helper()
	must(t, m.Member.Signal(sig))
}

// cleanUp kills what still runs and shows the log of a member whose test failed.
func (m *Member) cleanUp(t testing.TB) {
	if t.Failed() {
		t.Logf("last log lines of %s (%s):\n%s", m.Name, m.Kind, m.Tail())
	}
	must(t, m.Member.Kill())
}

// Conn is a plain gRPC connection to this member, closed when the test ends.
func (m *Member) Conn(t testing.TB) *grpc.ClientConn {
	t.Helper()
	return m.ConnAs(t, m.As)
}

// TLSAs is what somebody needs to connect to this member; nil for a member without TLS.
func (m *Member) TLSAs(id Identity) *tls.Config { return id.tls(m.authority) }

// ConnAs is Conn as somebody.
func (m *Member) ConnAs(t testing.TB, id Identity) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+m.Endpoint, append(id.dialOptions(m.authority),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(1<<30)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// Client is etcd's published client, connected to the given members.
func Client(t testing.TB, members ...*Member) *clientv3.Client {
	t.Helper()
	return ClientAs(t, members[0].As, members...)
}

// ClientAs is Client as somebody.
func ClientAs(t testing.TB, id Identity, members ...*Member) *clientv3.Client {
	t.Helper()
	cfg := clientv3.Config{
		DialTimeout: 30 * time.Second, Username: id.User, Password: id.Password, Token: id.Token, TLS: id.tls(members[0].authority),
	}
	for _, m := range members {
		cfg.Endpoints = append(cfg.Endpoints, m.ClientURL)
	}
	c, err := clientv3.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Log returns the output of all processes of the member.
func (m *Member) Log() string { return m.LogFrom(0) }

// LogCount returns how often Log contains a text.
func (m *Member) LogCount(text string) int { return strings.Count(m.Log(), text) }

// AwaitLog waits until Log contains a text.
func (m *Member) AwaitLog(t testing.TB, text string) {
	t.Helper()
	testkit.WaitFor(t, fmt.Sprintf("%s (%s) logs %q", m.Name, m.Kind, text), func() bool { return m.LogCount(text) > 0 })
}

// FreeAddress reserves a loopback address until the end of the test.
func FreeAddress(t testing.TB) string {
	t.Helper()
	address, err := launch.Address(t.Context())
	must(t, err)
	return address
}
