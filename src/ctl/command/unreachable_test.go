package command_test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quoin.dev/ctl/command"
	"quoin.dev/pkg/testkit"
)

// Whatever is asked, the answer says what is wrong with the endpoint. The first words are those that scripts know.
func TestEveryCommandSaysWhyNobodyAnswers(t *testing.T) {
	down := testkit.UnusedAddr(t)
	for _, c := range []struct{ line, begins string }{
		{"get k", "Error: context deadline exceeded"},
		{"get k --stream", "Error: context deadline exceeded"},
		{"get --tree", "Error: context deadline exceeded"},
		{"put k v", "Error: context deadline exceeded"},
		{"txn", "Error: context deadline exceeded"},
		{"compaction 3", "Error: context deadline exceeded"},
		{"diff 1 2", "Error: context deadline exceeded"},
		{"lease grant 9", "Error: failed to grant lease (context deadline exceeded"},
		{"lease keep-alive --once 1f", "Error: context deadline exceeded"},
		{"member list", "Error: context deadline exceeded"},
		{"endpoint status", "Failed to get the status of endpoint " + down + " (context deadline exceeded"},
		{"endpoint health", down + " is unhealthy: failed to commit proposal: context deadline exceeded"},
		{"endpoint health --cluster", "Error: failed to fetch endpoints from etcd cluster member list: context deadline exceeded"},
		{"endpoint hashkv", "Failed to get the hash of endpoint " + down + " (context deadline exceeded"},
		{"move-leader 1f", "Error: context deadline exceeded"},
		{"alarm list", "Error: context deadline exceeded"},
		{"defrag", "Failed to defragment etcd member[" + down + "]. took "},
		{"snapshot save " + filepath.Join(t.TempDir(), "x.db"), "Error: context deadline exceeded"},
		{"user list", "Error: context deadline exceeded"},
		{"get k --user=u:p", "Error: context deadline exceeded"},
		{"status", ""},
	} {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			args := append(strings.Fields(c.line), "--endpoints", down, "--command-timeout=500ms", "--dial-timeout=500ms")
			r := runWith(nil, "\n\nget k\n", args...)
			if r.code == 0 || !strings.HasPrefix(r.stderr, c.begins) || !strings.Contains(r.stderr+r.stdout, "connection refused") {
				t.Errorf("%+v", r)
			}
		})
	}
	r := runWith(nil, "", "endpoint", "health", "-w", "json", "--endpoints", down, "--command-timeout=500ms")
	if r.code != 1 || !strings.Contains(r.stdout, `"error":"context deadline exceeded`) || !strings.Contains(r.stdout, "connection refused") {
		t.Errorf("%+v", r)
	}
}

// A command without a limit of time goes on trying, and does not leave whoever waits in the dark.
func TestWaitingCommandsSayWhy(t *testing.T) {
	down := testkit.UnusedAddr(t)
	for _, line := range []string{"watch k", "watch -i", "lease keep-alive 1f", "lock l", "elect l me", "snapshot save " + filepath.Join(t.TempDir(), "x.db")} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			stdin, typed := io.Pipe()
			context.AfterFunc(ctx, func() { typed.Close() })
			go func() { _, _ = io.WriteString(typed, "watch k\n") }()
			told := &until{text: "Still trying: no member can be reached: http://" + down + ": connection refused", reached: cancel}
			command.Run(ctx, command.Process{
				Name: "quoinctl", Args: append(strings.Fields(line), "--endpoints", down, "--dial-timeout=100ms"),
				Stdin: stdin, Stdout: io.Discard, Stderr: told,
			})
			if !told.seen.Load() {
				t.Error("the command does not say why it waits")
			}
		})
	}
}

// A member that answers nothing since it has no leader is not the same as one that is slow.
func TestErrorsTellThatThereIsNoLeader(t *testing.T) {
	s := startServer(t)
	s.leaderless = true
	if r := s.run("", "move-leader", "1f"); r.code != 1 || r.stderr != "Error: "+s.address+" has no leader\n" {
		t.Errorf("%+v", r)
	}
	for _, line := range []string{"get k", "diff 1 2", "endpoint health", "get k --user=u:p", "check perf"} {
		r := s.run("", append(strings.Fields(line), "--command-timeout=100ms")...)
		if r.code == 0 || !strings.Contains(r.stderr, "context deadline exceeded: "+s.address+" has no leader") {
			t.Errorf("%s: %+v", line, r)
		}
	}
}

// Scripts that were written for etcdctl find the sentence that they know.
func TestReasonsUnderTheNameOfEtcdctl(t *testing.T) {
	s := startServer(t)
	s.leaderless = true
	r := runProcess(command.Process{Name: "etcdctl", Stdin: strings.NewReader(""), Args: []string{"get", "k", "--endpoints", s.address, "--command-timeout=100ms"}})
	log, sentence, _ := strings.Cut(r.stderr, "\n")
	if sentence != "Error: context deadline exceeded\n" || !strings.HasPrefix(log, "{") || !strings.Contains(log, s.address+" has no leader") {
		t.Errorf("%+v", r)
	}
}

// A command that waits for a leader says so.
func TestWaitingForALeader(t *testing.T) {
	s := startServer(t)
	s.leaderless = true
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	told := &until{text: "Still trying: " + s.address + " has no leader", reached: cancel}
	command.Run(ctx, command.Process{
		Name: "quoinctl", Args: []string{"watch", "k", "--endpoints", s.address, "--dial-timeout=100ms"},
		Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: told,
	})
	if !told.seen.Load() {
		t.Error("the command does not say why it waits")
	}
}

// Renewals that nobody answers are no sign that the lease is over.
func TestKeepAliveTellsWhyItEnds(t *testing.T) {
	r := runWith(nil, "", "lease", "keep-alive", "1f", "--endpoints", testkit.UnusedAddr(t), "--dial-timeout=100ms", "--command-timeout=100ms")
	if r.code != 1 || strings.Contains(r.stdout, "expired") || !strings.Contains(r.stderr, "Error: context deadline exceeded: no member can be reached") {
		t.Errorf("%+v", r)
	}
}

// until calls reached when a text is written.
type until struct {
	text    string
	reached func()
	seen    atomic.Bool
}

func (u *until) Write(p []byte) (int, error) {
	if strings.Contains(string(p), u.text) {
		u.seen.Store(true)
		u.reached()
	}
	return len(p), nil
}
