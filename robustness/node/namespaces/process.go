package namespaces

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/node"
)

// process is a node.
type process struct {
	launch.Child
	name  string
	addr  netip.Addr
	space *space

	starting sync.Mutex // held while a process is started, guards closed, and is taken before mu
	closed   bool

	mu    sync.Mutex // guards hooks
	hooks []func(*os.File) error
}

// endTimeout bounds how long a killed process may take to end. One that hangs in a file system can take for ever.
const endTimeout = 30 * time.Second

var _ node.Node = (*process)(nil)

func newProcess(name string, addr netip.Addr, s *space) *process {
	p := &process{name: name, addr: addr, space: s}
	p.WorkDir, p.Within = "/", s.do
	// Pdeathsig comes when the thread ends that started the process, so with the node or with the lab. In a group of its own, the
	// process does not get the signals that a terminal sends to the lab.
	p.Attr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return p
}

func (p *process) Name() string     { return p.name }
func (p *process) Addr() netip.Addr { return p.addr }

// Start starts a process that ends when the node is closed, or the lab ends.
func (p *process) Start(ctx context.Context, c node.Command) error {
	p.starting.Lock()
	defer p.starting.Unlock()
	if err := p.start(ctx, c); err != nil {
		return fmt.Errorf("start %s on node %s: %w", c.Binary, p.name, err)
	}
	return nil
}

func (p *process) start(ctx context.Context, c node.Command) error {
	if p.closed {
		return errors.New("the node is closed")
	}
	if p.PID() != 0 {
		return errors.New("a process is already running")
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := p.prepare(); err != nil {
		return err
	}
	return p.Child.Start(ctx, c)
}

// prepare calls the hooks.
func (p *process) prepare() error {
	p.mu.Lock()
	hooks := slices.Clone(p.hooks)
	p.mu.Unlock()
	for _, hook := range hooks {
		if err := hook(p.space.netns); err != nil {
			return fmt.Errorf("prepare its network: %w", err)
		}
	}
	return nil
}

func (p *process) NetNS() (*os.File, error) { return p.space.open() }

func (p *process) OnStart(f func(netns *os.File) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hooks = append(p.hooks, f)
}

// close ends the process and the network namespace.
func (p *process) close() error {
	p.starting.Lock()
	defer p.starting.Unlock()
	p.closed = true
	if err := p.Signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.Ended():
	case <-time.After(endTimeout):
		return fmt.Errorf("process %d of node %s did not exit within %s of SIGKILL", p.PID(), p.name, endTimeout)
	}
	return p.space.close()
}
