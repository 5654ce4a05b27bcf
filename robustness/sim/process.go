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
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc"

	"quoin.dev/quoin/robustness/sim/simruntime"

	"quoin.dev/server/member"
	"quoin.dev/server/rpc"
)

const (
	// stallOneIn is how many preemptions there are for each that lasts up to maxStall, as on a busy machine.
	stallOneIn = 20
	maxStall   = 5 * time.Millisecond
)

// process is one incarnation of a member. It implements simruntime.Hooks and peer.Dialer.
type process struct {
	simruntime.Process
	machine    *machine
	started    time.Duration
	logger     *zap.Logger
	member     *member.Member // nil while it starts
	sockets    []io.Closer
	leads      bool              // at the last sample
	pauses     int               // faults that keep it frozen
	diskFailed bool              // it got an injected error, so it may exit
	knownTo    map[*machine]bool // the members that have saved its identity

	exit    func() // closes exiting; the machine then kills the process
	exiting <-chan struct{}
}

func startProcess(m *machine) *process {
	exiting, exit := context.WithCancel(context.Background())
	p := &process{machine: m, started: m.world.now(), exit: exit, exiting: exiting.Done(), knownTo: map[*machine]bool{}}
	format := zap.NewProductionEncoderConfig()
	format.EncodeTime = func(_ time.Time, out zapcore.PrimitiveArrayEncoder) { // without the clock's offset
		out.AppendString(m.world.began.Add(m.world.now()).UTC().Format("2006-01-02T15:04:05.000000Z"))
	}
	p.logger = zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(format), m.log, zap.DebugLevel))
	p.Process = simruntime.Patched.NewProcess(p)
	p.SetClock(m.clockOffset)
	p.Go(p.main)
	return p
}

func (p *process) main() {
	m, setup := p.machine, p.machine.world.setup
	p.logger.Info("sim: starting a process")
	running, err := member.Start(member.Options{
		Config: m.config(), Logger: p.logger, Fatal: p.fail, FS: m.disk.mount(p), Dialer: p,
		WALSegmentBytes: setup.WALSegmentBytes, PendingBytes: setup.PendingBytes,
	})
	if err != nil {
		p.fail(err)
		return
	}
	p.member = running
	go (&http.Server{Handler: p.noteReports(running.PeerHandler()), ErrorLog: zap.NewStdLog(p.logger)}).Serve(p.listen(peerPort))
	go func() {
		if err := running.CompareFirst(context.Background()); err != nil && !errors.Is(err, member.ErrStopped) {
			p.fail(err)
		}
	}()
	fewWorkers := []grpc.ServerOption{grpc.NumStreamWorkers(64)} // a seed starts many servers, and has few clients
	go rpc.NewServer(running, rpc.Options{KeepAliveMinTime: 5 * time.Second, Additional: fewWorkers}).Serve(p.listen(clientPort))
	go p.observe()
	<-running.Removed()
	if !m.retiring {
		p.fail(errors.New("it believes that it was removed"))
	}
	p.shutDown()
}

func (p *process) shutDown() {
	p.member.Stop()
	p.exit()
}

// fail exits. That is a violation, unless the disk has failed or a new member could not reach its cluster.
func (p *process) fail(err error) {
	p.logger.Info("sim: exiting", zap.Error(err))
	if !p.diskFailed && !p.mayFailToStart() {
		p.machine.world.problem("expected %s to keep running, found: %v", p.machine.name, err)
		p.machine.holds++
	}
	p.exit()
}

func (p *process) mayFailToStart() bool {
	return p.machine.joined && p.member == nil && !p.machine.disk.hasEntries()
}

// BeforeLock sometimes lets other goroutines run first, and sometimes lets time pass.
func (p *process) BeforeLock() {
	if rand.IntN(p.machine.world.setup.YieldOneIn) > 0 {
		return
	}
	if rand.IntN(stallOneIn) == 0 && lockIsPrivate() {
		time.Sleep(rand.N(maxStall))
	} else {
		runtime.Gosched()
	}
}

// lockIsPrivate reports whether it is the member's own code that takes a lock. Libraries and the simulated devices have locks that all
// processes share, and a process must not be killed while it holds one of those.
func lockIsPrivate() bool {
	const frames = 4 // this function, BeforeLock, simruntime's hook, Lock
	pc, _, _, _ := runtime.Caller(frames)
	name := runtime.FuncForPC(pc).Name()
	return (strings.HasPrefix(name, "quoin.dev/server/") || strings.HasPrefix(name, "quoin.dev/storage/")) && !strings.Contains(name, "memnet")
}

// DialContext opens a connection that is closed when the process ends.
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
