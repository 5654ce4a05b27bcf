package backup

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	waitTimeout  = 2 * time.Minute
	logTailBytes = 6000
)

func TestMain(m *testing.M) {
	os.Setenv("ETCD_CLIENT_DEBUG", "error") // etcd's client would log every request to a member that is down
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A process runs in the background until the test ends. It inherits no environment, and can be started again.
type process struct {
	t         *testing.T
	program   string
	env, args []string
	logFile   string
	cmd       *exec.Cmd
	exited    chan struct{}
}

func startProcess(t *testing.T, program string, env []string, args ...string) *process {
	t.Helper()
	p := &process{t: t, program: program, env: slices.Clone(env), args: args, logFile: filepath.Join(t.TempDir(), "log")}
	p.start()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.exited
		if log := p.log(); t.Failed() {
			t.Logf("last log lines of %s %s:\n%s", program, strings.Join(args, " "), log[max(0, len(log)-logTailBytes):])
		}
	})
	return p
}

func (p *process) start() {
	p.t.Helper()
	log, err := os.OpenFile(p.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(p.t, err)
	defer log.Close()
	cmd, exited := exec.Command(lab.Binary(p.t, p.program), p.args...), make(chan struct{})
	cmd.Env, cmd.Stdout, cmd.Stderr = p.env, log, log
	must(p.t, cmd.Start())
	p.cmd, p.exited = cmd, exited
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
}

// signal fails the test if the process has exited. Signal 0 checks only that.
func (p *process) signal(sig syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		_ = p.cmd.Process.Kill()
		<-p.exited
		p.t.Fatalf("%s: %v (%v)", p.program, err, p.cmd.ProcessState)
	}
}

func (p *process) kill() {
	p.t.Helper()
	p.signal(syscall.SIGKILL)
	<-p.exited
}

// stop sends SIGTERM and expects exit code 0.
func (p *process) stop() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	select {
	case <-p.exited:
	case <-time.After(waitTimeout):
		p.t.Fatalf("%s still runs %v after SIGTERM", p.program, waitTimeout)
	}
	if !p.cmd.ProcessState.Success() {
		p.t.Fatalf("%s after SIGTERM: %v", p.program, p.cmd.ProcessState)
	}
}

// log returns the output of all starts.
func (p *process) log() string {
	text, err := os.ReadFile(p.logFile)
	must(p.t, err)
	return string(text)
}
