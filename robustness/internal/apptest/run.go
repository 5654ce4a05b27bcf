// Package apptest implements `quoin-lab exec`: it runs an application against a cluster on loopback, and injects the faults that clients
// must handle.
//
// A stage is a cluster with the application's processes. Clients and peers reach the members through package relay, which also shows what
// the application does, and package clientcheck derives findings from that. A test gets one stage, and meets one fault after another.
// A service gets a trial for each fault, on a stage of its own. A fault counts only if it took effect and reached a client.
package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/clientcheck"
)

// Scenario is the name of these runs in the reports.
const Scenario = "exec"

// Options describe a run.
type Options struct {
	// Command is empty for a service that runs elsewhere, which needs For.
	Command []string
	// Server is the members' binary. The default is the quoin next to this executable, or else in PATH.
	Server string
	// ServerDefaults lets quoin's members give clients the help that etcd does not.
	ServerDefaults bool
	// Ports are the client ports of the first members. The others get free ones. Ports need one job and one instance.
	Ports []int
	// Listen is the IP address for clients, and Advertise the host in their URLs. The defaults are Loopback and Listen.
	Listen, Advertise string
	// User, if set, enables authentication.
	User *User
	// TLS is "", MutualTLS or ServerTLS. TLSDir receives the clients' files, and defaults to a temporary directory.
	TLS, TLSDir string
	// For, unless it is 0, runs the command as a service. A trial waits that long for it to start, and for the fault to reach it. It learns
	// the routine for about Learn (see DefaultLearn), and the service has at most Recovery to recover.
	For, Learn, Recovery time.Duration
	// Jobs is how many trials run at once, and Instances how many processes of the service each has. Both are at least 1.
	Jobs, Instances int
	// Check, if set, is a shell command that must succeed after each trial's recovery.
	Check string
	// NoWrites keeps the lab from rewriting the keys that a service watches.
	NoWrites bool
	// Ignore omits findings, and FailOn makes them fail the run.
	Ignore, FailOn clientcheck.Selection
	// Seed determines the details of the Faults, and their order in a test. Two faults on one stage have at least Calm between them.
	Faults []Kind
	Seed   uint64
	Calm   time.Duration
	// Timeout, unless it is 0, bounds each stage.
	Timeout time.Duration
	// Stdout and Stderr receive the command's output. Stderr also receives the lab's notes. Both are used concurrently.
	Stdout, Stderr io.Writer
}

// Test is a run whose options have been checked.
type Test struct {
	Options
	server server
	utl    string
	// addresses has those of each job.
	addresses []addresses
}

// Prepare checks the options, and reserves the client ports until ctx is done. It starts nothing.
func Prepare(ctx context.Context, o Options) (t *Test, err error) {
	t = &Test{Options: o}
	if len(o.Command) > 0 {
		if _, err := exec.LookPath(o.Command[0]); err != nil {
			return nil, fmt.Errorf("cannot run the command %s: %w", o.Command[0], errors.Unwrap(err))
		}
	}
	if t.server, err = findServer(ctx, o); err != nil {
		return nil, err
	}
	for _, name := range []string{t.server.Name + "utl", "quoinutl", "etcdutl"} {
		t.utl = cmp.Or(t.utl, binaries.Find(name, []history.Binary{t.server.Binary}))
	}
	for _, k := range o.Faults {
		switch {
		case k.Name == restore && t.utl == "":
			return nil, errNoUtl
		case k.Name == expiredToken && o.User == nil:
			return nil, errNoAuth
		case k.Name == startupOutage && (o.For == 0 || len(o.Command) == 0):
			return nil, errNoService
		}
	}
	if o.TLSDir != "" {
		if t.TLSDir, err = filepath.Abs(o.TLSDir); err == nil {
			err = os.MkdirAll(t.TLSDir, 0o755)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot create --tls-dir: %w", err)
		}
	}
	for range o.Jobs {
		a, err := reserveAddresses(ctx, o)
		if err != nil {
			return nil, err
		}
		t.addresses = append(t.addresses, a)
	}
	return t, nil
}

// Result is the record of a run. For a service, Trials has the record of each of Command.Trials.
type Result struct {
	*history.Record
	Trials []*history.Record
}

// Run runs the command and cleans up. It keeps the server logs in logDir, unless that is empty.
func (t *Test) Run(ctx context.Context, logDir string) Result {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	w, err := t.newWorkspace(logDir, abort)
	if err != nil {
		r := t.newRecord(time.Now())
		unfinished(err).addTo(r)
		t.addUntested(r, "the run did not start")
		return Result{Record: r}
	}
	defer w.close()
	if t.For > 0 {
		return t.runTrials(ctx, w.open)
	}
	return Result{Record: t.runTest(ctx, w.open)}
}

func (t *Test) newRecord(started time.Time) *history.Record {
	return &history.Record{
		Scenario: Scenario, Seed: t.Seed, Started: started, Duration: time.Since(started), Lab: binaries.Lab(),
		Binaries: []history.Binary{t.server.Binary}, Command: &history.Command{Args: t.Command},
	}
}
