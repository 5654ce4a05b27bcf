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

// Member is one member, and the node that it is on. Its methods may be called from many goroutines; starts, stops and the like wait for
// each other, except that Kill interrupts a Stop.
type Member struct {
	// Name, ClientURL, PeerURL and LogFile never change. The lock of starts guards the other fields.
	*launch.Member

	cluster *Cluster
	node    node.Node

	starting sync.Mutex     // held while a process is started or the data are changed; taken before mu
	ending   sync.WaitGroup // done when it is written down how the present process has ended

	mu      sync.Mutex // guards what follows
	program Program
	dataDir string
	disks   int // how many data directories it has had
	paused  bool
	lives   []*Life // the last one is that of the present process
}

// Life is one process of a member.
type Life struct {
	Started, Ended time.Time // Ended is zero while it runs
	// Stopped and Killed: it was sent SIGTERM or SIGKILL. It may have ended before, by itself.
	Stopped, Killed bool
	ExitCode        int   // -1 after a signal
	LogFrom         int64 // where its log begins
}

// newMember makes a member with a node, a data directory and a log of its own.
func (c *Cluster) newMember(ctx context.Context, p Program) (*Member, error) {
	c.mu.Lock()
	name := fmt.Sprint("m", c.made)
	c.made++
	c.mu.Unlock()
	m, err := c.place(ctx, name, p)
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

// place creates the node of a member or a proxy.
func (c *Cluster) place(ctx context.Context, name string, p Program) (*Member, error) {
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
	seen := backing
	if m.cluster.options.Disk != nil {
		var err error
		if seen, err = m.cluster.options.Disk(m.Name, backing); err != nil {
			return fmt.Errorf("disk of %s: %w", m.Name, err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dataDir, m.Dir, m.disks = backing, seen, m.disks+1
	return nil
}

// Node is where it runs.
func (m *Member) Node() node.Node { return m.node }

// Program is what it runs, or will run at its next start.
func (m *Member) Program() Program {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.program
}

// Replace changes the program that runs from the next start on: an upgrade, or the way to another implementation.
func (m *Member) Replace(p Program) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.program = p
}

// DataDir is where its files are on the lab's machine, behind any Disk. Wipe and ReplaceData change it.
func (m *Member) DataDir() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dataDir
}

// Wipe takes all data from a member that does not run, as if its disk had been replaced.
func (m *Member) Wipe() error {
	old := m.DataDir()
	if err := m.ReplaceData(nil); err != nil {
		return err
	}
	return removeContent(old)
}

// ReplaceData gives a stopped member a new data directory and keeps the old one. The new one is empty unless fill is set.
func (m *Member) ReplaceData(fill func(dir string) error) error {
	m.starting.Lock()
	defer m.starting.Unlock()
	if m.Running() {
		return fmt.Errorf("replace the data directory of %s: it is running", m.Name)
	}
	return m.newDisk(fill)
}

// Launch starts the process and returns once it has a PID. The flags apply to this start only.
func (m *Member) Launch(ctx context.Context, flags ...string) error {
	m.starting.Lock()
	defer m.starting.Unlock()
	if m.Running() {
		return fmt.Errorf("start %s: it is already running", m.Name)
	}
	m.ending.Wait() // the node knows the exit code of one process only
	m.mu.Lock()
	m.Binary, m.paused = m.program.Binary, false
	m.mu.Unlock()
	started := time.Now()
	if err := m.Member.Launch(ctx, flags...); err != nil {
		return err
	}
	m.follow(&Life{Started: started, LogFrom: m.LogStart()})
	return nil
}

// follow writes down how the process that was started ends. The lock of starts is held.
func (m *Member) follow(life *Life) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lives = append(m.lives, life)
	ended := m.node.Ended()
	m.ending.Go(func() {
		<-ended
		m.mu.Lock()
		defer m.mu.Unlock()
		life.Ended, life.ExitCode = time.Now(), m.node.ExitCode()
	})
}

// Lives are all processes that it has had, after a start that is under way.
func (m *Member) Lives() []Life {
	m.starting.Lock()
	defer m.starting.Unlock()
	if !m.Running() {
		m.ending.Wait()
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

// Paused tells whether it is held by Pause.
func (m *Member) Paused() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.paused
}

// Stop asks the process to end (SIGTERM), waits for it, and returns how long it took.
func (m *Member) Stop(ctx context.Context) (time.Duration, error) { return m.end(ctx, syscall.SIGTERM) }

// Kill ends the process without warning (SIGKILL) and waits for it. It is no error if nothing runs.
func (m *Member) Kill(ctx context.Context) error {
	_, err := m.end(ctx, syscall.SIGKILL)
	return err
}

func (m *Member) end(ctx context.Context, s syscall.Signal) (time.Duration, error) {
	begin := time.Now()
	m.told(s)
	err := m.End(ctx, s)
	return time.Since(begin), err
}

// told records that the current process is being sent a signal to exit.
func (m *Member) told(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Running() && len(m.lives) > 0 {
		life := m.lives[len(m.lives)-1]
		life.Stopped, life.Killed = life.Stopped || s == syscall.SIGTERM, life.Killed || s == syscall.SIGKILL
	}
}

// Pause stops the process where it is (SIGSTOP), and returns once it stands: to the others it looks like one that hangs.
func (m *Member) Pause(ctx context.Context) error {
	if err := m.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	m.mu.Lock()
	m.paused = true
	m.mu.Unlock()
	return m.waitState(ctx, true)
}

// Resume ends a Pause, and returns once the process runs on.
func (m *Member) Resume(ctx context.Context) error {
	if err := m.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	m.mu.Lock()
	m.paused = false
	m.mu.Unlock()
	return m.waitState(ctx, false)
}

// waitState waits until the kernel says that the process stands, or that it does not.
func (m *Member) waitState(ctx context.Context, stands bool) error {
	for {
		pid := m.node.PID()
		if pid == 0 {
			return fmt.Errorf("%s has exited", m.Name)
		}
		if node.Stands(pid) == stands {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: the process did not pause or resume: %w", m.Name, ctx.Err())
		case <-time.After(time.Millisecond):
		}
	}
}
