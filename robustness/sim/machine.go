package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/pkg/damage"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/workload"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/member"
)

const (
	clientPort, peerPort = ":2379", ":2380"
	// restartDelay is how long the service manager waits before it restarts a process.
	restartDelay = 100 * time.Millisecond
	// callTimeout bounds an operator's request.
	callTimeout = 3 * time.Second
	// stopTimeout is how long a graceful stop may take before the process is killed.
	stopTimeout = 2 * time.Second
)

// machine is the host of one member. It outlives the member's processes.
type machine struct {
	world       *world
	name        string
	host        string // an IP address, to avoid DNS lookups
	disk        *disk
	logger      *zap.Logger
	onLog       func(message string) // if set, runs in the goroutine that logs
	clockOffset time.Duration
	// applyResumed, if not nil, stalls the apply loop until it is closed.
	applyResumed chan struct{}

	original *machine // the machine that this one is a clone of, if any
	cloned   bool     // a clone may have voted in its name

	inCluster bool
	joined    bool   // added later, not an initial member
	removing  bool   // its removal has been requested
	peers     string // --initial-cluster

	volumes   int  // number of volumes created
	swapped   bool // its volume was replaced or its WAL damaged, so it may have lost data
	impaired  bool // a data loss or damage fault is in progress
	displaced bool // its last start failed because its peers belong to another cluster
	forced    bool // --force-new-cluster
	unchecked bool // --feature-gates=InitialCorruptCheck=false

	damaged map[damage.Kind]bool // at any time in this run
	spare   *volume              // what a single member gets back if it refuses to start
	applied uint64               // at the last sample
	shown   int64                // the highest revision that it has reported
	id      uint64               // the member ID of its last process

	pausedUntil time.Time // the end of its last pause
	handovers   int       // number of those that it has begun for lateness or a broken link

	process *process // nil while it is down
	holds   int      // number of faults that keep it down
	faults  int      // number of active faults of the plan
	exited  []history.Process
}

func (w *world) addMachine(joined bool) *machine {
	n := len(w.machines)
	m := &machine{world: w, name: fmt.Sprint("m", n), host: fmt.Sprint("127.0.1.", n+1), joined: joined, inCluster: !joined}
	m.damaged = map[damage.Kind]bool{}
	m.disk = newDisk(volume{filepath.Join(w.dir, m.name+".data"), vfstest.NewMem()}, w.setup.Sync)
	m.createLog(m.name + ".log")
	w.machines = append(w.machines, m)
	if w.ended {
		return m
	}
	w.record.Members = append(w.record.Members, history.Member{
		Name: m.name, Program: "quoin", Learner: joined, Address: m.host, LogFile: m.name + ".log",
	})
	return m
}

func (m *machine) createLog(name string) {
	file, err := os.Create(filepath.Join(m.world.dir, name))
	must(err)
	format := zap.NewProductionEncoderConfig()
	format.EncodeTime = func(_ time.Time, out zapcore.PrimitiveArrayEncoder) { // without the clock's offset
		out.AppendString(m.world.began.Add(m.world.now()).UTC().Format("2006-01-02T15:04:05.000000Z"))
	}
	core := handoverLog{zapcore.NewCore(zapcore.NewJSONEncoder(format), file, zap.DebugLevel), m}
	m.logger = zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		m.checkVote(e.Message)
		if m.onLog != nil {
			m.onLog(e.Message)
		}
		return nil
	}))
}

func (m *machine) peerURL() string { return "http://" + cmp.Or(m.original, m).host + peerPort }

func (m *machine) target() workload.Target {
	return workload.Target{Name: m.name, Endpoint: m.host + clientPort}
}

// boot starts the member for the first time, and from then on restarts it whenever it is down and no fault holds it.
func (m *machine) boot() {
	m.listPeers()
	go func() {
		for ; m.inCluster; time.Sleep(around(restartDelay)) {
			if m.holds > 0 {
				continue
			}
			p := startProcess(m)
			m.process = p
			<-p.exiting
			if m.process == p {
				m.kill()
			}
			if p.afterExit != nil {
				p.afterExit()
			}
		}
	}()
}

// listPeers sets --initial-cluster to the current members.
func (m *machine) listPeers() { m.peers = m.world.peerList() }

func (w *world) peerList() string {
	var peers []string
	for _, other := range w.members() {
		peers = append(peers, other.name+"="+other.peerURL())
	}
	return strings.Join(peers, ",")
}

func (m *machine) config() *config.Config {
	flags := append([]string{
		"--name=" + m.name, "--data-dir=" + m.disk.dir, "--wal-dir=" + walDir, "--initial-cluster=" + m.peers,
		"--initial-advertise-peer-urls=" + m.peerURL(), "--advertise-client-urls=http://" + m.host + clientPort,
	}, m.world.setup.Flags...)
	if m.joined {
		flags = append(flags, "--initial-cluster-state=existing")
	}
	if m.world.setup.Chart != nil {
		flags = append(flags, "--cluster-size-file="+m.sizeFile())
	}
	if m.forced {
		flags = append(flags, "--force-new-cluster")
	}
	cfg, err := config.Parse(flags, nil)
	must(err)
	if m.unchecked {
		must(cfg.Features.Set("InitialCorruptCheck=false"))
	}
	cfg.ListenPeerURLs, cfg.ListenClientURLs = nil, nil // otherwise the member would probe its addresses on the real network
	return cfg
}

// kill terminates the process immediately, if there is one. Everything that it has written stays in the page cache.
func (m *machine) kill() {
	m.world.settle()
	p := m.process
	if p == nil {
		return
	}
	m.process = nil
	p.Kill()
	p.exit()
	for _, socket := range p.sockets {
		_ = socket.Close()
	}
	m.disk.releaseLocks()
	p.checkRepairs()
	ended := max(m.world.now(), 1) // 0 would mean that it still runs
	m.exited = append(m.exited, history.Process{Member: m.name, Started: p.started, Ended: ended, Killed: true, ExitCode: -1})
}

// stop shuts the process down gracefully.
func (m *machine) stop() {
	if p := m.process; p != nil && p.member != nil {
		running := p.member
		p.Go(func() { p.shutDown(running) })
		select {
		case <-p.exiting:
		case <-time.After(m.world.setup.stretch(stopTimeout)):
		}
	}
	m.kill()
}

// call runs f inside the member's process, as a request of an operator would.
func (m *machine) call(f func(context.Context, *member.Member) error) error {
	p := m.process
	if p == nil || p.member == nil {
		return errors.New("it is not running")
	}
	timeout := m.world.setup.stretch(callTimeout)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	running, result := p.member, make(chan error, 1)
	p.Go(func() { result <- f(ctx, running) })
	select {
	case err := <-result:
		return err
	case <-time.After(timeout + time.Millisecond):
		return errors.New("it does not respond")
	}
}
