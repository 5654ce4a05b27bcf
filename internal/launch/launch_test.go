package launch

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// script returns a member whose server is a shell script. It gets the flags as its arguments.
func script(t *testing.T, text string) *Member {
	t.Helper()
	m, err := New(t.Context(), "m0", "server", t.TempDir(), "http")
	if err != nil {
		t.Fatal(err)
	}
	m.Wrapper = []string{"sh", "-c", text}
	t.Cleanup(func() { _ = m.Kill() })
	return m
}

func TestRestartWaitsForTheNewProcess(t *testing.T) {
	m := script(t, `echo "$GREETING"; exec sleep 600`)
	m.Env = []string{"GREETING=" + ReadyLine}
	if err := Start(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if err := m.Launch(t.Context()); err == nil {
		t.Error("a running member was started again")
	}
	if err := errors.Join(m.Stop(), m.Stop()); err != nil || m.Running() || m.ExitCode() != -1 {
		t.Fatalf("after Stop: %v, running %t, exit code %d", err, m.Running(), m.ExitCode())
	}
	if err := m.Signal(syscall.SIGCONT); !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("Signal after Stop: %v", err)
	}

	m.Env = nil
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := Start(ctx, m); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the previous process's log counted as readiness: %v", err)
	}
}

func TestEarlyExitReportsCodeAndLog(t *testing.T) {
	m := script(t, `echo "$@"; exit 3`)
	Bootstrap(m)
	err := Start(t.Context(), m)
	if err == nil || !strings.Contains(err.Error(), "code 3") || !strings.Contains(err.Error(), "--initial-cluster=m0="+m.PeerURL) {
		t.Errorf("Start: %v", err)
	}
}

func TestAddressStaysReserved(t *testing.T) {
	address, err := Address(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if Reserve(t.Context(), address) == nil {
		t.Errorf("%s was reserved twice", address)
	}
}

func TestReserveSeesAServerOnAllAddresses(t *testing.T) {
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	if err := Reserve(t.Context(), "127.0.0.1:"+port); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("Reserve: %v", err)
	}
}

type entry struct{ name, url string }

func (e entry) GetName() string       { return e.name }
func (e entry) GetPeerURLs() []string { return []string{e.url} }

func TestJoinNamesMembersThatNeverStarted(t *testing.T) {
	m := &Member{Name: "new", PeerURL: "http://c"}
	Join(m, []entry{{"old", "http://a"}, {"", "http://b"}, {"", "http://c"}})
	if want := "old=http://a,not-started-1=http://b,new=http://c"; m.Initial != want || m.State != "existing" {
		t.Errorf("initial cluster %q in state %q, want %q", m.Initial, m.State, want)
	}
}
