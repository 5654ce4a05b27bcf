package scratch

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/sleep"
)

const (
	loopback = "127.0.0.1"
	// startTimeout allows for the largest database on a slow disk.
	startTimeout = 30 * time.Minute
	pollInterval = 50 * time.Millisecond
)

var memberFlags = []string{
	"--cert-file=cert.pem", "--key-file=key.pem", "--trusted-ca-file=cert.pem", "--client-cert-auth",
	"--peer-cert-file=cert.pem", "--peer-key-file=key.pem", "--peer-trusted-ca-file=cert.pem", "--peer-client-cert-auth",
	"--quota-backend-bytes=-1", "--auto-defrag=false", "--scrub-interval=0", "--max-repairs=0", "--unsafe-no-fsync",
	"--log-level=error", "--log-format=console",
	"--election-timeout=50000", // a new leader extends all leases by this, and a sole member does not wait for it
}

// Serve restores the snapshot, starts a member on it, calls use with a client that has the root role, and kills the member. No
// lease expires in the first 50 seconds.
func (d *Dir) Serve(ctx context.Context, use func(context.Context, *client.Client) error) error {
	secure, err := newCertificate(filepath.Join(d.Path, "cert.pem"), filepath.Join(d.Path, "key.pem"))
	if err != nil {
		return err
	}
	address, flags, err := d.restore(ctx)
	if err != nil {
		return err
	}
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	cmd, log := command(running, d.programs.Server, flags...), new(tail)
	cmd.Dir, cmd.Stderr = d.Path, log
	if err := cmd.Start(); err != nil {
		return err
	}
	// If Linux runs out of memory, it must kill this process and not a real member. Other systems lack the file.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("1000"), 0)
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // ProcessState has the outcome
		stop(fmt.Errorf("the scratch member exited (%s); check that this machine has as much free memory as a member uses. Its log:\n%s",
			cmd.ProcessState, log))
	}()
	defer func() { stop(nil); <-exited }()
	c, err := connect(running, client.Config{Endpoints: []string{address}, TLS: secure, Logger: zap.NewNop()})
	if err == nil {
		defer c.Close()
		err = use(running, c)
	}
	if err != nil && running.Err() != nil {
		return context.Cause(running)
	}
	return err
}

// restore replaces the snapshot with a data directory, and returns the member's client address and flags. The ports stay reserved
// until it returns.
func (d *Dir) restore(ctx context.Context) (address string, flags []string, err error) {
	var addresses [2]string
	for i := range addresses {
		l, err := net.Listen("tcp", loopback+":0")
		if err != nil {
			return "", nil, err
		}
		defer l.Close()
		addresses[i] = l.Addr().String()
	}
	clientURL, peerURL := "https://"+addresses[0], "https://"+addresses[1]
	identity := []string{"--name=scratch", "--data-dir=data", "--initial-cluster=scratch=" + peerURL, "--initial-advertise-peer-urls=" + peerURL}
	if _, err := d.utility(ctx, append([]string{"snapshot", "restore", snapshotFile}, identity...)...); err != nil {
		return "", nil, err
	}
	ports := []string{"--listen-client-urls=" + clientURL, "--advertise-client-urls=" + clientURL, "--listen-peer-urls=" + peerURL}
	return addresses[0], slices.Concat(identity, ports, memberFlags), os.Remove(filepath.Join(d.Path, snapshotFile))
}

// connect waits until the member serves reads. Each attempt has a new client, whose backoff cannot use up the leases' time.
func connect(ctx context.Context, cfg client.Config) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		c, err := client.New(cfg)
		if err != nil {
			return nil, err
		}
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err = c.Get(attempt, "ready", client.WithCountOnly())
		late := attempt.Err() != nil
		cancel()
		if err == nil {
			return c, nil
		}
		c.Close()
		if !late && !admin.Transient(err) || sleep.For(ctx, pollInterval) != nil {
			return nil, fmt.Errorf("the scratch member does not serve reads: %v", err)
		}
	}
}
