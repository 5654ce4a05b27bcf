package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/node"
)

// Ports are the same on every node.
const (
	clientPort = 2379
	peerPort   = 2380
)

// Member is one member and the node that it runs on. Its methods are safe for concurrent use. Lifecycle operations such as starts and stops
// wait for each other, except that Kill interrupts a Stop.
type Member struct {
	// Name, ClientURL, PeerURL and LogFile never change. startMu guards the other fields.
	*launch.Member

	cluster *Cluster
	node    node.Node

	startMu      sync.Mutex     // held while a process starts or the data directory changes; taken before mu
	exitRecorded sync.WaitGroup // done once the exit of the current process has been recorded

	mu      sync.Mutex // guards the fields below
	program Program
	dataDir string
	disks   int // number of data directories created
	paused  bool
	lives   []*Life // the last entry is the current process
}

// Life records one process of a member, from start to exit.
type Life struct {
	Started, Ended time.Time // Ended is zero while the process is running
	// Stopped and Killed report whether the process was sent SIGTERM or SIGKILL. It may have exited by itself before the signal arrived.
	Stopped, Killed bool
	ExitCode        int   // -1 after a signal
	LogFrom         int64 // offset of the process's output in the log file
}

// newMember creates a member with its own node, data directory and log file.
func (c *Cluster) newMember(ctx context.Context, p Program) (*Member, error) {
	c.mu.Lock()
	name := fmt.Sprint("m", c.created)
	c.created++
	c.mu.Unlock()
	m, err := c.newNode(ctx, name, p)
	if err != nil {
		return nil, err
	}
	m.Flags = slices.Concat(defaultFlags, c.options.Flags)
	if c.certs != nil {
		flags, err := c.certs.issue(name, m.node.Addr())
		if err != nil {
			return nil, err
		}
		m.Flags, m.Mounts = append(flags, m.Flags...), append(m.Mounts, c.certs.Dir)
	}
	return m, m.newDisk(nil)
}

// newNode creates the node of a member or a proxy.
func (c *Cluster) newNode(ctx context.Context, name string, p Program) (*Member, error) {
	n, err := c.options.Host.New(ctx, name)
	if err != nil {
		return nil, err
	}
	scheme := "http"
	if c.certs != nil {
		scheme = "https"
	}
	return &Member{cluster: c, node: n, program: p, Member: &launch.Member{
		Name:      name,
		ClientURL: fmt.Sprintf("%s://%s:%d", scheme, n.Addr(), clientPort),
		PeerURL:   fmt.Sprintf("%s://%s:%d", scheme, n.Addr(), peerPort),
		LogFile:   filepath.Join(c.options.Dir, name+".log"),
		Node:      n, Env: c.options.Env, Mounts: slices.Clone(c.options.Dirs),
	}}, nil
}

// newDisk gives the member a new data directory. It is empty unless fill is set.
func (m *Member) newDisk(fill func(dir string) error) error {
	m.mu.Lock()
	backing := filepath.Join(m.cluster.options.Dir, m.Name+".data")
	if m.disks > 0 {
		backing = fmt.Sprint(backing, m.disks)
	}
	m.mu.Unlock()
	if err := os.MkdirAll(backing, 0o700); err != nil {
		return fmt.Errorf("data directory of %s: %w", m.Name, err)
	}
	if fill != nil {
		if err := fill(backing); err != nil {
			return fmt.Errorf("data directory of %s: %w", m.Name, err)
		}
	}
	mountpoint := backing
	if m.cluster.options.Disk != nil {
		var err error
		if mountpoint, err = m.cluster.options.Disk(m.Name, backing); err != nil {
			return fmt.Errorf("disk of %s: %w", m.Name, err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dataDir, m.Dir, m.disks = backing, mountpoint, m.disks+1
	return nil
}

// Node returns the node that the member runs on.
func (m *Member) Node() node.Node { return m.node }

// Program returns the program that the member runs, or will run at its next start.
func (m *Member) Program() Program {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.program
}

// Replace sets the program for future starts, to upgrade the member or migrate it to another implementation.
func (m *Member) Replace(p Program) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.program = p
}

// DataDir returns the data directory on the lab's machine, which backs any Options.Disk mount. Wipe and ReplaceData change it.
func (m *Member) DataDir() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dataDir
}

// Wipe deletes all data of a stopped member, as if its disk had been replaced.
func (m *Member) Wipe() error {
	old := m.DataDir()
	if err := m.ReplaceData(nil); err != nil {
		return err
	}
	return removeContent(old)
}

// ReplaceData gives a stopped member a new data directory and keeps the old one. The new one is empty unless fill is set.
func (m *Member) ReplaceData(fill func(dir string) error) error {
	m.startMu.Lock()
	defer m.startMu.Unlock()
	if m.Running() {
		return fmt.Errorf("replace the data directory of %s: it is running", m.Name)
	}
	return m.newDisk(fill)
}

// Launch starts the process and returns once it has a PID. The flags apply to this start only.
func (m *Member) Launch(ctx context.Context, flags ...string) error {
	m.startMu.Lock()
	defer m.startMu.Unlock()
	if m.Running() {
		return fmt.Errorf("start %s: it is already running", m.Name)
	}
	m.exitRecorded.Wait() // the node keeps only the exit code of its latest process
	m.mu.Lock()
	m.Binary, m.paused = m.program.Binary, false
	m.mu.Unlock()
	started := time.Now()
	if err := m.Member.Launch(ctx, flags...); err != nil {
		return err
	}
	m.trackExit(&Life{Started: started, LogFrom: m.LogStart()})
	return nil
}

// trackExit adds the process that has just started, and records its exit in the background. The caller must hold startMu.
func (m *Member) trackExit(life *Life) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lives = append(m.lives, life)
	ended := m.node.Ended()
	m.exitRecorded.Go(func() {
		<-ended
		m.mu.Lock()
		defer m.mu.Unlock()
		life.Ended, life.ExitCode = time.Now(), m.node.ExitCode()
	})
}

// Lives returns all past and current processes of the member. It waits for any start that is in progress.
func (m *Member) Lives() []Life {
	m.startMu.Lock()
	defer m.startMu.Unlock()
	if !m.Running() {
		m.exitRecorded.Wait()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Life
	for _, life := range m.lives {
		all = append(all, *life)
	}
	return all
}

// Start starts the process and waits until the member is ready.
func (m *Member) Start(ctx context.Context) error {
	if err := m.Launch(ctx); err != nil {
		return err
	}
	return m.WaitReady(ctx)
}

// Paused reports whether the process is suspended by Pause.
func (m *Member) Paused() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.paused
}

// Stop sends SIGTERM, waits for the process to exit, and returns how long that took.
func (m *Member) Stop(ctx context.Context) (time.Duration, error) {
	return m.terminate(ctx, syscall.SIGTERM)
}

// Kill sends SIGKILL and waits for the process to exit. It returns nil if no process is running.
func (m *Member) Kill(ctx context.Context) error {
	_, err := m.terminate(ctx, syscall.SIGKILL)
	return err
}

func (m *Member) terminate(ctx context.Context, s syscall.Signal) (time.Duration, error) {
	begin := time.Now()
	m.recordSignal(s)
	err := m.End(ctx, s)
	return time.Since(begin), err
}

// recordSignal records that the current process is being sent a signal to exit.
func (m *Member) recordSignal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Running() && len(m.lives) > 0 {
		life := m.lives[len(m.lives)-1]
		life.Stopped, life.Killed = life.Stopped || s == syscall.SIGTERM, life.Killed || s == syscall.SIGKILL
	}
}

// Pause sends SIGSTOP and returns once the process is suspended. To its peers, the member appears to hang.
func (m *Member) Pause(ctx context.Context) error {
	if err := m.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	m.mu.Lock()
	m.paused = true
	m.mu.Unlock()
	return m.waitState(ctx, true)
}

// Resume undoes Pause, and returns once the process is running again.
func (m *Member) Resume(ctx context.Context) error {
	if err := m.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	m.mu.Lock()
	m.paused = false
	m.mu.Unlock()
	return m.waitState(ctx, false)
}

// waitState waits until the kernel reports the process as suspended or, if suspended is false, as no longer suspended.
func (m *Member) waitState(ctx context.Context, suspended bool) error {
	for {
		pid := m.node.PID()
		if pid == 0 {
			return fmt.Errorf("%s has exited", m.Name)
		}
		if node.Stands(pid) == suspended {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: the process did not pause or resume: %w", m.Name, ctx.Err())
		case <-time.After(time.Millisecond):
		}
	}
}
