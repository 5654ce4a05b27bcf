package containers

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

	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"

	"quoin.dev/quoin/robustness/node"
	"quoin.dev/quoin/robustness/node/containers/order"
)

// container implements node.Node.
type container struct {
	host *Host
	name string
	addr netip.Addr
	dir  string // contains the gate's socket

	starting sync.Mutex // held during Start; guards the fields below; acquired before mu
	instance testcontainers.Container
	image    string
	dirs     []string
	closed   bool

	mu       sync.Mutex // guards the fields below
	hooks    []func(*os.File) error
	process  *os.Process // the most recent process
	ended    chan struct{}
	exitCode int
}

var _ node.Node = (*container)(nil)

func newContainer(h *Host, name string, addr netip.Addr, dir string) *container {
	c := &container{host: h, name: name, addr: addr, dir: dir, ended: make(chan struct{})}
	close(c.ended)
	return c
}

func (c *container) Name() string     { return c.name }
func (c *container) Addr() netip.Addr { return c.addr }

// Start starts a process in the container. It creates the container first if necessary.
func (c *container) Start(ctx context.Context, command node.Command) error {
	c.starting.Lock()
	defer c.starting.Unlock()
	if err := c.start(ctx, command); err != nil {
		return fmt.Errorf("start %s on node %s: %w", command.Binary, c.name, err)
	}
	return nil
}

func (c *container) start(ctx context.Context, command node.Command) error {
	if c.closed {
		return errors.New("the node is closed")
	}
	if c.PID() != 0 {
		return errors.New("a process is already running")
	}
	if err := c.ensureCreated(ctx, command); err != nil {
		return err
	}
	gate, err := listen(c.dir)
	if err != nil {
		return err
	}
	defer gate.close()
	if err := c.run(ctx); err != nil {
		return errors.Join(err, c.remove(ctx))
	}
	if err := c.prepare(ctx, gate, command); err != nil {
		return errors.Join(err, c.kill(ctx))
	}
	return nil
}

// ensureCreated creates the container, unless the existing one has the same binary and directories.
func (c *container) ensureCreated(ctx context.Context, command node.Command) error {
	image, err := c.host.images.get(ctx, command.Binary)
	if err != nil {
		return err
	}
	if c.instance != nil && c.image == image && slices.Equal(c.dirs, command.Dirs) {
		return nil
	}
	if err := c.remove(ctx); err != nil {
		return err
	}
	instance, err := c.host.provider.CreateContainer(ctx, c.request(image, command.Dirs))
	if err != nil {
		return err
	}
	c.instance, c.image, c.dirs = instance, image, slices.Clone(command.Dirs)
	return nil
}

func (c *container) request(image string, dirs []string) testcontainers.ContainerRequest {
	mounts := []mount.Mount{{Type: mount.TypeBind, Source: c.dir, Target: order.Dir}}
	for _, dir := range dirs {
		mounts = append(mounts, mount.Mount{Type: mount.TypeBind, Source: dir, Target: dir})
	}
	return testcontainers.ContainerRequest{
		Image: image, Labels: c.host.labels(), Networks: []string{c.host.network.Name},
		HostConfigModifier: func(h *engine.HostConfig) {
			h.Mounts = mounts
			h.NetworkMode = engine.NetworkMode(c.host.network.Name)
			h.LogConfig = engine.LogConfig{Type: "none"} // the process writes directly to the lab's log file
			// The race detector changes the address space layout with a system call that the default seccomp profile forbids.
			h.SecurityOpt = []string{"seccomp=unconfined"}
		},
		EndpointSettingsModifier: func(all map[string]*network.EndpointSettings) {
			for _, e := range all {
				e.IPAMConfig = &network.EndpointIPAMConfig{IPv4Address: c.addr}
			}
		},
	}
}

// remove removes the container if it exists.
func (c *container) remove(ctx context.Context) error {
	if c.instance == nil {
		return nil
	}
	_, err := c.host.provider.Client().ContainerRemove(ctx, c.instance.GetContainerID(), client.ContainerRemoveOptions{Force: true})
	if err := ignoreMissing(err); err != nil {
		return fmt.Errorf("remove the container: %w", err)
	}
	c.instance = nil
	return nil
}

// run starts the container with the gate as its process, and a goroutine that waits for it to exit.
func (c *container) run(ctx context.Context) error {
	id := c.instance.GetContainerID()
	// Begin waiting before the start, so that an immediate exit is not missed. The wait must outlive ctx, which only bounds the start.
	waitCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	exit := c.host.provider.Client().ContainerWait(waitCtx, id, client.ContainerWaitOptions{Condition: engine.WaitConditionNextExit})
	if err := c.instance.Start(ctx); err != nil {
		cancel()
		return err
	}
	ended := make(chan struct{})
	go func() {
		defer cancel()
		c.recordExit(exit, ended)
	}()
	info, err := c.host.provider.Client().ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil {
		return err
	}
	if info.Container.State.Pid == 0 {
		return errors.New("the container exited immediately")
	}
	process, err := os.FindProcess(info.Container.State.Pid)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.process, c.ended = process, ended
	return nil
}

// signalExitBase is the number that the engine adds to a signal number to form the exit code of a process that the signal killed.
const signalExitBase = 128

// recordExit waits for the process to exit, records its exit code, and closes ended.
func (c *container) recordExit(exit client.ContainerWaitResult, ended chan struct{}) {
	code := -1
	select {
	case result := <-exit.Result:
		if result.StatusCode <= signalExitBase {
			code = int(result.StatusCode)
		}
	case <-exit.Error: // the engine is unreachable, so the exit is only assumed, and the next start fails
	}
	c.mu.Lock()
	c.exitCode = code
	c.mu.Unlock()
	close(ended)
}

// prepare calls the hooks, and then has the gate exec the node's binary.
func (c *container) prepare(ctx context.Context, gate *gate, command node.Command) error {
	conn, err := gate.accept(ctx, c.Ended())
	if err != nil {
		return err
	}
	defer conn.Close()
	c.mu.Lock()
	hooks := slices.Clone(c.hooks)
	c.mu.Unlock()
	netns, err := c.NetNS()
	if err != nil {
		return err
	}
	defer netns.Close()
	for _, hook := range hooks {
		if err := hook(netns); err != nil {
			return fmt.Errorf("prepare its network: %w", err)
		}
	}
	if err := sendOrder(ctx, conn, command); err != nil {
		return err
	}
	return c.waitForHandler(ctx, syscall.SIGTERM)
}

// waitForHandler waits until the process has installed a handler for s or has exited. PID 1 of a container receives only the signals that
// it handles, so an earlier signal would be lost.
func (c *container) waitForHandler(ctx context.Context, s syscall.Signal) error {
	ctx, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for pid := c.PID(); pid != 0; pid = c.PID() {
		if node.Handles(pid, s) {
			return nil
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("the program does not handle signal %q: %w", s, ctx.Err())
		}
	}
	return nil
}

// Signal returns an error that wraps os.ErrProcessDone if no process is running.
func (c *container) Signal(s syscall.Signal) error {
	c.mu.Lock()
	process := c.process
	c.mu.Unlock()
	err := os.ErrProcessDone
	if process != nil {
		err = process.Signal(s)
	}
	if err != nil {
		return fmt.Errorf("signal %q to node %s: %w", s, c.name, err)
	}
	return nil
}

func (c *container) PID() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.ended:
		return 0
	default:
		return c.process.Pid
	}
}

func (c *container) Ended() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended
}

func (c *container) ExitCode() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exitCode
}

// NetNS opens the network namespace of the running process.
func (c *container) NetNS() (*os.File, error) {
	pid := c.PID()
	if pid == 0 {
		return nil, fmt.Errorf("network namespace of node %s: %w", c.name, os.ErrProcessDone)
	}
	return os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
}

// OnStart registers f to run at each start, before the gate execs the node's binary.
func (c *container) OnStart(f func(netns *os.File) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hooks = append(c.hooks, f)
}

// kill kills the process and waits for it to exit.
func (c *container) kill(ctx context.Context) error {
	if err := c.Signal(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-c.Ended():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the process of node %s did not exit after SIGKILL: %w", c.name, ctx.Err())
	}
}

// close kills the process and removes the container.
func (c *container) close(ctx context.Context) error {
	c.starting.Lock()
	defer c.starting.Unlock()
	c.closed = true
	return errors.Join(c.kill(ctx), c.remove(ctx))
}
