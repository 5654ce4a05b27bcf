package sim

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"runtime"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/quoin/robustness/sim/simruntime"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
	"quoin.dev/server/rpc"
)

const (
	// One in stallOneIn preemptions lasts up to maxStall, as on a busy machine.
	stallOneIn = 20
	maxStall   = 5 * time.Millisecond
)

// process is one incarnation of a member. It implements simruntime.Hooks and peer.Dialer.
type process struct {
	simruntime.Process
	machine    *machine
	started    time.Duration
	logger     *zap.Logger
	member     *member.Member // nil while it starts or restarts
	shared     member.Options // has the Repairs of all starts of its member
	restarted  bool           // it has restarted its member
	stopping   bool
	sockets    []io.Closer
	leads      bool // at the last sample
	pauses     int  // number of faults that keep it frozen
	diskFailed bool // it got an injected error, so it may exit
	differs    bool // it has reported a verdict against a wrong value

	segmentSyncs int                   // number of WAL segment syncs started
	sightings    map[*machine]sighting // by the members that have accepted its identity

	failure error  // why it exited, if it did so by itself
	exit    func() // closes exiting; the machine then kills the process
	exiting <-chan struct{}
	// afterExit, if set, is what the operator does before the next start.
	afterExit func()
}

func startProcess(m *machine) *process {
	p := newProcess(m)
	p.Go(p.main)
	return p
}

func newProcess(m *machine) *process {
	exiting, exit := context.WithCancel(context.Background())
	p := &process{machine: m, started: m.world.now(), logger: m.logger, exit: exit, exiting: exiting.Done()}
	p.shared.Repairs = member.NewRepairTracker()
	p.sightings = map[*machine]sighting{}
	p.Process = simruntime.Patched.NewProcess(p)
	p.SetClock(m.clockOffset)
	return p
}

// main runs the member, and restarts it after damage, as the real process does.
func (p *process) main() {
	p.logger.Info("sim: starting a process")
	for p.runMember() {
		rareRestarted.Reach()
		p.restarted = true
		p.logger.Info("sim: restarting the member to repair it")
	}
}

// runMember runs the member, and reports whether it stopped to repair damage.
func (p *process) runMember() (damaged bool) {
	m := p.machine
	serving, stopServing := context.WithCancel(context.Background())
	defer stopServing()
	fatal := func(err error) {
		if damage.As(err) == nil && !errors.Is(err, errs.ErrStartOver) {
			p.fail(err)
			return
		}
		p.logger.Info("sim: stopping the member", zap.Error(err))
		stopServing()
	}
	running, err := member.Start(p.memberOptions(fatal))
	if err != nil {
		p.fail(err)
		return false
	}
	p.member, m.spare, m.displaced = running, nil, false
	m.id = running.ID
	go p.checkReadiness(serving, running, m.shown)
	handler := p.trackReports(running.PeerHandler())
	if m.world.setup.Reorder {
		handler = reorderAppends(handler)
	}
	if d := m.world.divergence; d != nil {
		handler = d.changeLinks(handler)
		go d.watch(serving, p, running)
	}
	go (&http.Server{Handler: handler, ErrorLog: zap.NewStdLog(p.logger)}).Serve(p.listen(peerPort))
	go func() {
		if err := running.Arbiter.CompareFirst(context.Background()); err != nil && !errors.Is(err, errs.ErrStopped) {
			fatal(err)
		}
	}()
	const fewWorkers = 64 // a seed starts many servers, and has few clients
	server, _ := rpc.NewServer(running, rpc.Options{KeepAliveMinTime: 5 * time.Second, StreamWorkers: fewWorkers})
	clients := p.listen(clientPort)
	go func() { _ = server.Serve(clients) }() // it ends with the process
	go p.observe(serving, running)
	select {
	case <-running.Links.Removed():
		if !m.removing {
			p.fail(errors.New("it believes that it was removed"))
		}
		p.shutDown(running)
		return false
	case <-serving.Done():
	}
	p.member, p.leads = nil, false
	p.closePort(clientPort)
	running.Stop()
	p.closePort(peerPort)
	clear(p.sightings)
	return !p.stopping
}

func (p *process) memberOptions(fatal func(error)) member.Options {
	m, setup := p.machine, p.machine.world.setup
	return member.Options{
		Config: m.config(), Logger: p.logger, Fatal: fatal, FS: m.disk.mount(p), DataFS: m.disk.mountData(), Dialer: p,
		Repairs:         p.shared.Repairs,
		WALSegmentBytes: setup.WALSegmentBytes, PendingBytes: setup.PendingBytes, MemoryBytes: setup.MemoryBytes, Restarted: p.restarted,
	}
}

// closePort closes a listener and its connections. The servers would close them in the order of their addresses in memory, which the
// seed does not determine.
func (p *process) closePort(port string) {
	for i := 0; i < len(p.sockets); i++ { // a connection may be accepted meanwhile
		var address net.Addr
		switch socket := p.sockets[i].(type) {
		case net.Listener:
			address = socket.Addr()
		case net.Conn:
			address = socket.LocalAddr()
		}
		if address.String() == p.machine.host+port {
			_ = p.sockets[i].Close()
		}
	}
}

func (p *process) shutDown(running *member.Member) {
	p.stopping = true
	running.Stop()
	p.exit()
}

// fail exits. That is a violation, unless the process is a clone, the disk has failed, a single member is damaged, a new member
// could not reach its cluster, another cluster has replaced the peers, or the member refuses a forgotten flag.
func (p *process) fail(err error) {
	p.logger.Info("sim: exiting", zap.Error(err))
	p.failure = err
	if w := p.machine.world; w.mayFork && w.twoIDs && foundOtherCluster(err) {
		p.machine.displaced = true
		p.afterExit = func() { w.sleep(2 * time.Second) } // a service manager backs off
	} else if p.machine.original == nil && !p.checkRefusal(err) && !p.refusesFlag(err) && !p.diskFailed && !p.mayFailToStart() {
		p.machine.world.problem("expected %s to keep running, found: %v", p.machine.name, err)
		p.machine.holds++
	}
	p.exit()
}

// foundOtherCluster reports whether a start has failed because the peers have another cluster ID.
func foundOtherCluster(err error) bool {
	_, knownThere := errors.AsType[*errs.AlreadyBootstrappedError](err)
	return knownThere || errors.Is(err, errs.ErrPeersInOtherCluster) || strings.Contains(err.Error(), "belongs to cluster")
}

func (p *process) mayFailToStart() bool {
	return p.machine.joined && p.member == nil && !p.machine.disk.hasEntries()
}

// BeforeLock sometimes lets other goroutines run first, and sometimes lets time pass.
func (p *process) BeforeLock() {
	p.machine.awaitApplyStall()
	if rand.IntN(p.machine.world.setup.YieldOneIn) > 0 {
		return
	}
	if rand.IntN(stallOneIn) == 0 && lockIsPrivate() {
		time.Sleep(rand.N(maxStall))
	} else {
		runtime.Gosched()
	}
}

// lockIsPrivate reports whether the member's own code is taking the lock. Libraries and the simulated devices have locks that all processes
// share, and a process must not be killed while it holds one of those.
func lockIsPrivate() bool {
	const frames = 4 // this function, BeforeLock, simruntime's hook, Lock
	pc, _, _, _ := runtime.Caller(frames)
	name := runtime.FuncForPC(pc).Name()
	return (strings.HasPrefix(name, "quoin.dev/server/") || strings.HasPrefix(name, "quoin.dev/storage/")) && !strings.Contains(name, "memnet")
}

// DialContext opens a connection that is closed when the process exits.
func (p *process) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return p.own(p.machine.world.network.dial(ctx, p.machine.host, address))
}

func (p *process) own(c net.Conn, err error) (net.Conn, error) {
	if err == nil {
		p.sockets = append(p.sockets, c)
	}
	return c, err
}

func (p *process) listen(port string) net.Listener {
	l, err := p.machine.world.network.Host(p.machine.host).Listen(p.machine.host + port)
	must(err)
	p.sockets = append(p.sockets, l)
	return listener{l, p}
}

type listener struct {
	net.Listener
	owner *process
}

func (l listener) Accept() (net.Conn, error) { return l.owner.own(l.Listener.Accept()) }
