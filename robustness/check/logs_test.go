package check_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
)

func TestCrashesAreFoundInLogs(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{`panic: runtime error: index out of range`, "line 2 of m0.log: panic: runtime error"},
		{`WARNING: DATA RACE`, "DATA RACE"},
		{`fatal error: all goroutines are asleep - deadlock!`, "deadlock"},
		{`{"level":"fatal","ts":"2026-01-01T00:00:03.000000Z","msg":"the disk is gone","error":"EIO"}`, "fatal: the disk is gone EIO"},
		{`{"level":"panic","msg":"a broken promise"}`, "panic: a broken promise"},
		{`{"level":"error","msg":"panic: said somebody, in a value"}`, ""},
		{`{"level":"fatal","msg":"allowed here"}`, ""},
		{`{"level":"warn","msg":"slow"}`, ""},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "m0.log"), []byte("{\"level\":\"info\"}\n"+c.line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		r := &history.Record{Started: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Members: []history.Member{{Name: "m0", LogFile: "m0.log"}}}
		v := runCheck(t, "logs", r, check.Options{Dir: dir, AllowedLog: []string{"allowed here"}})
		if got := texts(v); c.want == "" && got != "" || !strings.Contains(got, c.want) || v.Judged == "" && c.want == "" {
			t.Errorf("%s: found %q, judged %q", c.line, got, v.Judged)
		}
	}
}

func TestALogThatIsNotThereIsFound(t *testing.T) {
	r := &history.Record{Members: []history.Member{{Name: "m0", LogFile: "none.log"}}}
	if v := runCheck(t, "logs", r, check.Options{Dir: t.TempDir()}); len(v.Findings) != 1 {
		t.Errorf("found %q", texts(v))
	}
}

// The exit code and the server log reveal a member that exits on its own, even just before a kill. Only a fault can excuse the exit.
func TestMembersThatEndByThemselvesAreFound(t *testing.T) {
	kill, errs := fault("kill", 4*time.Second, 8*time.Second, "m1"), fault("fsync-error", 4*time.Second, 8*time.Second, "m1")
	killed := process(-time.Second, 4*time.Second, -1)
	killed.Killed = true
	stopped := process(-time.Second, 4*time.Second, 0)
	stopped.Stopped = true
	killedInContainer := killed
	killedInContainer.ExitCode = 128 + 9
	hung := stopped
	hung.Ended = 0
	restarted, loggedOutput := stopped, stopped
	restarted.Started, restarted.Ended, loggedOutput.LogFrom = 5*time.Second, 0, 100
	restarted.Stopped = false
	with := func(p history.Process, code int) history.Process {
		p.ExitCode = code
		return p
	}
	for name, c := range map[string]struct {
		fault     history.Fault
		processes []history.Process
		want      string
	}{
		"no fault":                                         {history.Fault{}, []history.Process{process(-1, 5*time.Second, 1)}, "found that it exited at 5.000 s, before any fault, with exit code 1"},
		"it was killed":                                    {kill, []history.Process{killed, process(8*time.Second, time.Minute, 0)}, "exited at 60.000 s"},
		"it was killed in a container":                     {kill, []history.Process{killedInContainer}, ""},
		"it was stopped":                                   {kill, []history.Process{stopped}, ""},
		"it was stopped and failed":                        {kill, []history.Process{with(stopped, 1)}, "with exit code 1"},
		"it was stopped before it was ready":               {kill, []history.Process{with(stopped, 2), restarted}, ""},
		"it was stopped later, and failed":                 {kill, []history.Process{with(stopped, 2), loggedOutput}, "with exit code 2"},
		"it was gone before it was killed":                 {kill, []history.Process{with(killed, 2)}, "with exit code 2"},
		"it did not come back":                             {kill, []history.Process{killed, process(8*time.Second, 8100*ms, 1)}, "0.100 s after kill on m1 was healed, with exit code 1"},
		"it ended while it came back":                      {kill, []history.Process{killed, process(7900*ms, 7950*ms, 1)}, "with exit code 1"},
		"another one killed it":                            {kill, []history.Process{process(-1, 5*time.Second, -1)}, "on a signal that the lab did not send"},
		"it does not end":                                  {kill, []history.Process{hung}, "expected m1 to exit when it was stopped"},
		"its disk allows it":                               {errs, []history.Process{process(-1, 5*time.Second, 1)}, ""},
		"its disk allowed it, and it is back to end again": {errs, []history.Process{process(-1, 5*time.Second, 1), process(7900*ms, 8*time.Second, 1)}, "exited at 8.000 s"},
		"its disk allowed it long ago":                     {errs, []history.Process{process(-1, 15*time.Second, 1)}, "7.000 s after fsync-error"},
		"the disk of another one":                          {fault("fsync-error", 4*time.Second, 0, "m2"), []history.Process{process(-1, 5*time.Second, 1)}, "with exit code 1"},
		"it was removed":                                   {fault("membership", time.Second, 30*time.Second, "m1"), []history.Process{process(5*time.Second, 20*time.Second, 0)}, ""},
		"it was removed, and that was hard":                {fault("membership", time.Second, 30*time.Second, "m1"), []history.Process{process(5*time.Second, 20*time.Second, 1)}, "with exit code 1"},
	} {
		r := &history.Record{Loaded: time.Minute, Duration: time.Minute, Processes: c.processes, Faults: []history.Fault{c.fault}}
		if c.fault.Kind == "" {
			r.Faults = nil
		}
		v := runCheck(t, "logs", r, check.Options{MayExit: []string{"fsync-error", "membership"}})
		if got := texts(v); c.want == "" && got != "" || !strings.Contains(got, c.want) || len(v.Findings) > 1 {
			t.Errorf("%s: found %q", name, got)
		}
	}
}

// process returns a process of m1 that the lab did not stop or kill.
func process(started, ended time.Duration, code int) history.Process {
	return history.Process{Member: "m1", Started: started, Ended: ended, ExitCode: code}
}

// An exit message in the server log is a finding even if a kill terminated the process first.
func TestWhatAMemberSaysAsItEndsIsFound(t *testing.T) {
	const (
		starts   = `{"level":"info","msg":"starting a member"}` + "\n"
		short    = `{"level":"error","ts":"2026-01-01T00:00:08.500000Z","msg":"the member can not go on","error":"the log is shorter than what it has acknowledged"}` + "\n"
		failed   = `{"level":"error","ts":"2026-01-01T00:00:08.500000Z","msg":"failed to start","error":"no room"}` + "\n"
		nonFatal = `{"level":"error","ts":"2026-01-01T00:00:08.500000Z","msg":"failed to send a snapshot"}` + "\n"
	)
	first, second := process(-1, 4*time.Second, -1), process(8*time.Second, 9*time.Second, -1)
	first.Killed, second.Killed, second.LogFrom = true, true, int64(len(starts))
	own := second
	own.Killed, own.ExitCode = false, 1
	kill := fault("kill", 4*time.Second, 10*time.Second, "m1")
	for name, c := range map[string]struct {
		log       string
		processes []history.Process
		fault     history.Fault
		want      string
	}{
		"its exit code says so, too":      {starts + short, []history.Process{first, own}, kill, "exit code 1, and logged in line 2: error: the member can not go on the log is shorter"},
		"it was killed at once":           {starts + failed, []history.Process{first, second}, kill, "because it was killed, and logged in line 2: error: failed to start no room"},
		"the record knows no processes":   {starts + short, nil, kill, "expected m1 to keep running, found in line 2 of its log: error: the member can not go on"},
		"it was an error like others":     {starts + nonFatal, []history.Process{first, second}, kill, ""},
		"its disk allows it":              {starts + short, []history.Process{own}, fault("fsync-error", 8*time.Second, 0, "m1"), ""},
		"its disk allowed the one before": {starts + short, []history.Process{first, own}, fault("fsync-error", 3*time.Second, 8500*ms, "m1"), "exit code 1"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "m1.log"), []byte(c.log), 0o600); err != nil {
			t.Fatal(err)
		}
		r := &history.Record{
			Started: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Loaded: time.Minute, Duration: time.Minute,
			Members: []history.Member{{Name: "m1", LogFile: "m1.log"}}, Processes: c.processes, Faults: []history.Fault{c.fault},
		}
		v := runCheck(t, "logs", r, check.Options{Dir: dir, MayExit: []string{"fsync-error"}})
		if got := texts(v); c.want == "" && got != "" || !strings.Contains(got, c.want) || len(v.Findings) > 1 {
			t.Errorf("%s: found %q", name, got)
		}
	}
}
