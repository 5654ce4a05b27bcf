//go:build linux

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

// process implements node.Node.
type process struct {
	launch.Child
	name      string
	addr      netip.Addr
	namespace *namespace

	starting sync.Mutex // held during Start; guards closed; acquired before mu
	closed   bool

	mu    sync.Mutex // guards hooks
	hooks []func(*os.File) error
}

// exitTimeout bounds the wait for a killed process to exit. A process that is blocked in a file system may never exit.
const exitTimeout = 30 * time.Second

var _ node.Node = (*process)(nil)

func newProcess(name string, addr netip.Addr, s *namespace) *process {
	p := &process{name: name, addr: addr, namespace: s}
	p.WorkDir, p.Within = "/", s.do
	// The kernel sends Pdeathsig when the thread that started the process exits, which happens when the node is closed or the lab exits. A
	// separate process group shields the process from the signals that a terminal sends to the lab.
	p.Attr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return p
}

func (p *process) Name() string     { return p.name }
func (p *process) Addr() netip.Addr { return p.addr }

// Start starts a process. The process is killed when the node is closed or the lab exits.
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
		if err := hook(p.namespace.netns); err != nil {
			return fmt.Errorf("prepare its network: %w", err)
		}
	}
	return nil
}

func (p *process) NetNS() (*os.File, error) { return p.namespace.open() }

func (p *process) OnStart(f func(netns *os.File) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hooks = append(p.hooks, f)
}

// close kills the process and releases the network namespace.
func (p *process) close() error {
	p.starting.Lock()
	defer p.starting.Unlock()
	p.closed = true
	if err := p.Signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.Ended():
	case <-time.After(exitTimeout):
		return fmt.Errorf("process %d of node %s did not exit within %s of SIGKILL", p.PID(), p.name, exitTimeout)
	}
	return p.namespace.close()
}
