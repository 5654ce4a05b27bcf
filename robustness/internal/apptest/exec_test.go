package apptest_test

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"quoin.dev/pkg/testkit"

	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/report"
)

// script runs a shell script that chooses its own faults. `fails CODE COMMAND...` asserts an exit code.
func script(t *testing.T, text string, flags ...string) *lab {
	const prelude = `fails() { want=$1; shift; got=0; "$@" || got=$?; test $got = $want; }; first=${ETCD_ENDPOINTS%%,*}` + "\n"
	// The script is passed in a variable, since the output repeats the arguments.
	l := newLab(t, append(flags, "--faults=none", "sh", "-ec", `eval "$SCRIPT"`)...)
	l.Env = append(l.Env, "SCRIPT="+prelude+text)
	return l
}

func TestScheduleFindsABugAndReportsIt(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	newLab(t, "--faults=compacted-watch", "--seed=7", "--out="+out, "samples", "cache").expect(1, "FAILED", "BUG: ")
	newLab(t, "--out="+out, "true").expect(3, "no request") // A later run keeps the failure in the index.
	for _, name := range []string{"exec-7/" + report.PageName, "exec-7/" + report.SummaryName, report.JUnitName} {
		for _, want := range []string{"BUG: the cache lacks", "disconnecting the watchers", "must list again", "--seed 7 -- samples cache"} {
			if !bytes.Contains(must(os.ReadFile(filepath.Join(out, name))), []byte(want)) {
				t.Errorf("%s lacks %q", name, want)
			}
		}
	}
}

func TestFaultsOnDemand(t *testing.T) {
	t.Parallel()
	for tested, text := range map[string]string{
		"lost-response, nospace, restore": `
			fails 3 quoin-lab inject restore
			fails 3 env QUOIN_LAB_TOKEN=wrong quoin-lab inject nospace
			fails 2 env QUOIN_LAB_URL= quoin-lab inject nospace
			quoin-lab inject lost-response
			quoinctl del missing
			fails 1 quoinctl put k committed
			fails 3 quoin-lab inject nospace --key=k
			quoin-lab snapshot
			quoin-lab inject nospace
			fails 1 quoinctl put k rejected
			fails 3 quoin-lab inject lost-quorum
			fails 3 quoin-lab heal lost-quorum
			quoin-lab heal nospace
			quoinctl put k lost
			quoin-lab inject restore
			quoinctl get k | grep committed`,
		"isolated-member, silent-connection, lost-quorum": `
			export ETCDCTL_ENDPOINTS=$first
			quoinctl put k old
			quoin-lab inject isolated-member
			ETCDCTL_ENDPOINTS=${ETCD_ENDPOINTS#*,} quoinctl put k new
			quoinctl get k --consistency=s | grep old
			quoin-lab heal
			for fault in silent-connection lost-quorum; do
				quoin-lab inject $fault
				fails 1 quoinctl get k --command-timeout=1s
				quoin-lab heal
				quoinctl get k | grep new
			done`,
		"leader-change, rolling-restart": `
			quoin-lab inject leader-change
			quoinctl put k v
			quoin-lab heal
			quoin-lab inject rolling-restart
			quoinctl get k | grep v`,
		"lost-lease": `
			quoinctl put older v --lease=$(quoinctl lease grant 100 | cut -d' ' -f2)
			lease=$(quoinctl lease grant 5 | cut -d' ' -f2)
			quoinctl put k v --lease=$lease
			quoinctl lease keep-alive $lease &
			quoin-lab inject lost-lease --key=k
			test -z "$(quoinctl get k)"`,
		"lost-lease, lost-response": `
			lease=$(quoinctl lease grant 5 | cut -d' ' -f2)
			quoin-lab inject lost-lease
			quoin-lab heal
			fails 1 quoinctl put k v --lease=$lease
			quoin-lab inject lost-response
			fails 1 quoinctl put k v`,
	} {
		t.Run(tested, func(t *testing.T) {
			t.Parallel()
			script(t, text).expect(0, "after "+tested+".")
		})
	}
}

func TestEnvironmentAndStreams(t *testing.T) {
	t.Parallel()
	address, out := must(launch.Address(t.Context())), t.TempDir()
	_, port, _ := net.SplitHostPort(address)
	newLab(t, "--port="+port, "true").expect(2, "already in use")

	l := script(t, `test -z "$ETCDCTL_USER"; test $ETCDCTL_API = 3; quoinctl member list | grep -q $first; cat`, "--seed=1", "--out="+out)
	l.Env = append(l.Env, "ETCDCTL_USER=a:b", "ETCDCTL_API=3", "ETCD_CONFIG_FILE=missing")
	input := strings.Repeat("\x00\xff"+strings.Repeat("<", 500)+"\n", 5000) + strings.Repeat("x", 1<<20)
	var stdout strings.Builder
	l.Stdin, l.Stdout = strings.NewReader(input), &stdout
	l.expect(3, "no fault reached a client")
	if stdout.String() != input {
		t.Error("the output differs from the input")
	}
	must(0, xml.Unmarshal(must(os.ReadFile(filepath.Join(out, report.JUnitName))), new(struct{})))
	if size := must(os.Stat(filepath.Join(out, "exec-1", report.PageName))).Size(); size > report.MaxPageBytes {
		t.Errorf("the page has %d bytes", size)
	}
}

func TestInvalidUsage(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"":                                "name the command",
		"./missing":                       "cannot run the command",
		"--server=./missing true":         "cannot run ./missing",
		"--faults=flood true":             `unknown fault "flood"`,
		"--faults=none,nospace true":      "either",
		"--for=0 true":                    "must be positive",
		"--for=5m true":                   "before --for ends",
		"--recovery=1m true":              "needs --for",
		"--faults=startup-outage true":    "needs --for",
		"--faults=expired-token true":     "add --auth",
		"--user=alice true":               "NAME:PASSWORD",
		"--ignore=flood true":             `unknown finding "flood"`,
		"--fail-on=flood:k true":          `unknown finding "flood"`,
		"--for=1m --learn=1m true":        "shorter",
		"--external":                      "needs --for",
		"--external --for=1m true":        "takes no command",
		"--external --for=1m --tls":       "needs --tls-dir",
		"--jobs=2 true":                   "need --for",
		"--check=true true":               "need --for",
		"--for=1m --jobs=0 true":          "between 1 and",
		"--for=1m --instances=17 true":    "between 1 and",
		"--for=1m --check= true":          "takes a shell command",
		"--for=1m --jobs=2 --port=1 true": "remove --port",
		"--external --for=1m --jobs=2":    "cannot do with --external",
		"--tls=yes true":                  "--tls=server",
		"--listen=127.0.0.1:2379 true":    "without a port",
		"--listen=0.0.0.0 true":           "needs --advertise",
		"--port=65536 true":               "not between",
	} {
		newLab(t, strings.Fields(args)...).expect(2, want)
	}
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	script(t, "sleep 600", "--timeout=1ms").expect(3, "--timeout 1ms")
}

// processes returns the processes that have a path in their command line.
func processes(path string) (pids []int) {
	for _, file := range must(filepath.Glob("/proc/[0-9]*/cmdline")) {
		if line, _ := os.ReadFile(file); bytes.Contains(line, []byte(path)) {
			pids = append(pids, must(strconv.Atoi(filepath.Base(filepath.Dir(file)))))
		}
	}
	return pids
}

func TestNothingIsLeftBehind(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("it needs Linux")
	}
	for name, test := range map[string]struct {
		signal syscall.Signal // for the lab
		code   int
		text   string
	}{
		"Ctrl-C": {syscall.SIGINT, 3, "interrupt"}, "kill -9": {syscall.SIGKILL, -1, ""},
		"closed stdout": {0, 3, "broken pipe"}, "crashed command": {0, 1, "signal 9"}, "crashed member": {0, 3, "m1 exited unexpectedly"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := script(t, `(setsid sh -c 'echo started; sleep 600; :' "$TMPDIR" &); sh -c 'sleep 600; :' "$TMPDIR" & read next; eval "$next"; wait`)
			l.Stdout = nil
			stdin, stdout := must(l.StdinPipe()), must(l.StdoutPipe())
			must(0, l.Start())
			must(bufio.NewReader(stdout).ReadString('\n'))
			switch name {
			case "closed stdout":
				stdout.Close()
				fmt.Fprintln(stdin, "echo more")
			case "crashed command":
				fmt.Fprintln(stdin, "kill -9 $$")
			case "crashed member":
				must(0, syscall.Kill(processes(must(filepath.Glob(l.temp + "/*/*/m1"))[0])[0], syscall.SIGKILL))
			default:
				must(0, l.Process.Signal(test.signal))
			}
			if test.signal == syscall.SIGKILL {
				testkit.WaitFor(t, "the cleanup", func() bool { return len(processes(l.temp)) == 0 })
			}
			l.expect(test.code, test.text)
			if left := processes(l.temp); len(left) > 0 {
				t.Errorf("processes %v still run", left)
			}
		})
	}
}
