package cluster

import (
	"context"
	"crypto/tls"
	"syscall"
	"time"

	"quoin.dev/client"
	"quoin.dev/quoin/internal/launch"
)

// Member is a member, or a proxy that Frontends has started.
type Member struct{ *launch.Member }

func start(members ...*Member) error {
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	return launch.Start(ctx, members...)
}

// Start starts the process and waits until the member is ready.
func (m *Member) Start() error { return start(m) }

// Launch starts the process and returns at once.
func (m *Member) Launch() error { return m.Member.Launch(context.Background()) }

// WaitReady waits until the current process has logged that it serves clients.
func (m *Member) WaitReady(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return m.Member.WaitReady(ctx)
}

// Joins makes the member join the cluster with this member list at its next start.
func (m *Member) Joins(members []*client.Member) { launch.Join(m.Member, members) }

// Pause suspends the process (SIGSTOP). To the other members it seems to hang.
func (m *Member) Pause() error { return m.Signal(syscall.SIGSTOP) }

// Resume ends a Pause.
func (m *Member) Resume() error { return m.Signal(syscall.SIGCONT) }

// leads reports whether the member says that it leads.
func (m *Member) leads(ctx context.Context, secure func() *tls.Config) (bool, error) {
	c, err := client.New(client.Config{Endpoints: []string{m.ClientURL}, GetTLS: secure})
	if err != nil {
		return false, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := c.Status(ctx, m.ClientURL)
	if err != nil {
		return false, err
	}
	return status.Leader == status.Header.MemberId, nil
}
