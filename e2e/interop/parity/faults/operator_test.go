package faults

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

// operation is a value of the operator axis. It starts during the fault, and may end after it.
type operation struct {
	name string
	// aimed means that the case also selects a target: the victim or one of its peers.
	aimed bool
	// stops means that the operation stops members.
	stops bool
	// suits, if set, reports whether the operation is possible in a case.
	suits func(*testCase) bool
	// perform returns when the operation is complete.
	perform func(*operator) error
}

func (o *operation) String() string { return o.name }

var (
	noOperation = &operation{name: "none", perform: func(*operator) error { return nil }}
	backup      = &operation{name: "backup", aimed: true, perform: (*operator).saveBackup}
	bulkLoad    = &operation{
		name: "bulk-load", aimed: true, perform: (*operator).loadInBulk,
		suits: func(c *testCase) bool { return c.fault != rejoining }, // The victim's link would need minutes.
	}
)

var operations = []*operation{
	noOperation, noOperation,
	{name: "health", perform: (*operator).checkHealth},
	{
		name: "rolling-restart", stops: true, perform: (*operator).restartInTurn,
		suits: func(c *testCase) bool { return c.fault != rollingRestart },
	},
	backup,
	{name: "move-leader", aimed: true, perform: (*operator).moveLeader},
	{name: "defrag", aimed: true, perform: (*operator).defragment},
	{
		// The clients need another member, and the fault must be verifiable without the victim.
		name: "replace", stops: true, perform: (*operator).replaceVictim,
		suits: func(c *testCase) bool { return c.fault.disables && c.endpoints != "1" },
	},
	bulkLoad,
}

const (
	// commandTimeout is the default of etcdctl's --command-timeout.
	commandTimeout = 5 * time.Second
	retryInterval  = time.Second
	// overtime is how long an operation may continue after the fault.
	overtime = time.Minute
)

// operator performs the operation of a run with the command-line tools.
type operator struct {
	*run
	ctx   context.Context // ends overtime after the fault
	began time.Time       // when the fault did
	// healed is closed when the fault has ended.
	healed <-chan struct{}

	mu sync.Mutex // guards seen while checks run concurrently
	// seen is what the operator has observed.
	seen observations
}

// observations is the operator's part of an outcome.
type observations struct {
	counts counts
	errors []string // one for each command or check that has been counted
	// unfinished is why the operation was not completed, or nil.
	unfinished error
	backup     *savedBackup
}

// operate starts the operation once the members have noticed the fault. Call the result as soon as the fault has ended. It waits for the
// operation.
func (r *run) operate() (finish func() observations) {
	ctx, cancel := context.WithCancel(r.ctx)
	healed, done := make(chan struct{}), make(chan struct{})
	o := &operator{run: r, ctx: ctx, began: time.Now(), healed: healed, seen: observations{counts: counts{}}}
	go func() {
		defer close(done)
		if o.seen.unfinished = sleep.For(ctx, min(r.fault.length/3, 4*time.Second)); o.seen.unfinished == nil {
			o.seen.unfinished = r.operation.perform(o)
		}
	}()
	r.t.Cleanup(func() { cancel(); <-done }) // if the fault has failed the test
	return func() observations {
		ended := time.Now()
		close(healed)
		defer time.AfterFunc(overtime, cancel).Stop()
		<-done
		o.seen.counts[measure{overtimeMS, ""}] = int(time.Since(ended).Milliseconds())
		if o.seen.unfinished != nil {
			o.note(measure{unfinished, ""}, o.seen.unfinished)
		}
		return o.seen
	}
}

func (o *operator) note(m measure, reason error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.counts[m]++
	o.seen.errors = append(o.seen.errors, fmt.Sprintf("%s: %v", m, reason))
}

func (o *operator) awaitHealed() {
	select {
	case <-o.healed:
	case <-o.ctx.Done():
	}
}

// aim returns the member that the case has selected as the target. That peer does not lead when the fault begins.
func (o *operator) aim() *lab.Member {
	if o.target == "victim" {
		return o.victim
	}
	return o.members[1]
}

// retry repeats an attempt until it succeeds, as people and playbooks do.
func (o *operator) retry(attempt func() error) error {
	for err := attempt(); err != nil; {
		if sleep.For(o.ctx, retryInterval) != nil {
			return err
		}
		if next := attempt(); next == nil || o.ctx.Err() == nil { // An interrupted attempt explains nothing.
			err = next
		}
	}
	return nil
}

// expect is retry for a command that should succeed at once. It counts a failure of the first attempt.
func (o *operator) expect(command string, attempt func() error) error {
	first := true
	return o.retry(func() error {
		err := attempt()
		if err != nil && first {
			o.note(measure{failedCommands, command}, err)
		}
		first = false
		return err
	})
}

// ctl runs etcdctl or quoinctl as root, directly on the given members.
func (o *operator) ctl(at []*lab.Member, args ...string) (string, error) {
	return o.execute(o.ctx, o.tools.ctl, "", append(o.connection(at...), args...)...)
}

// connection returns the flags with which the command line reaches members.
func (r *run) connection(members ...*lab.Member) []string {
	flags := []string{"--endpoints=" + strings.Join(launch.ClientURLs(members), ",")}
	if r.usesToken() {
		flags = append(flags, "--user="+user+":"+password)
	}
	if leaf := r.victim.As.Certificate; leaf != nil {
		flags = append(flags, "--cacert="+r.ca.CA(), "--cert="+leaf.Cert, "--key="+leaf.Key)
	}
	return flags
}

// execute returns the standard output, also after a failure. Its error has the last lines of the standard error.
func (r *run) execute(ctx context.Context, binary, input string, args ...string) (string, error) {
	const explainedLines = 2
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ETCD") }), oneThread)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	output, err := cmd.Output()
	if err != nil {
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "{") }) // the client's log
		err = fmt.Errorf("%w: %s", err, strings.Join(lines[max(0, len(lines)-explainedLines):], " "))
	}
	return string(output), err
}
