package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// command runs quoin-backup on the destination.
func (d *destination) command(args ...string) lab.Output {
	d.t.Helper()
	path := lab.Binary(d.t, "quoin-backup")
	ctx, cancel := context.WithTimeout(d.t.Context(), waitTimeout)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = d.withEnv("QUOIN_BACKUP_TO="+d.url).env, &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState.ExitCode() < 0 {
		d.t.Fatalf("quoin-backup %q: %v\n%s", args, err, &stderr)
	}
	return lab.Output{Stdout: stdout.String(), Stderr: stderr.String(), Exit: cmd.ProcessState.ExitCode()}
}

func (d *destination) succeeds(args ...string) string {
	d.t.Helper()
	out := d.command(args...)
	if out.Exit != 0 {
		d.t.Fatalf("quoin-backup %q: exit code %d\n%s%s", args, out.Exit, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

// fails expects exit code 1 and one error, which is the last line and matches pattern.
func (d *destination) fails(pattern string, args ...string) {
	d.t.Helper()
	out := d.command(args...)
	_, message, _ := strings.Cut("\n"+out.Stderr, "\nError: ")
	if out.Exit != 1 || strings.Count(message, "\n") != 1 || !regexp.MustCompile(pattern).MatchString(message) {
		d.t.Errorf("want exit code 1 and one error that matches %q", pattern)
	}
	d.t.Logf("quoin-backup %s: exit code %d\n%s", args[0], out.Exit, out.Stderr)
}

func endpoints(members ...*lab.Member) string {
	var urls []string
	for _, m := range members {
		urls = append(urls, m.ClientURL)
	}
	return "--endpoints=" + strings.Join(urls, ",")
}

// A fullCopy is an entry of quoin-backup list.
type fullCopy struct {
	ID, Timeline, Object   string
	Revision, LastRevision int64
	Keys, Bytes            int64
	Fingerprints           []string
	Verification           verification
}

type verification struct {
	Compared bool
	Error    string
}

func (d *destination) list() (copies []fullCopy) {
	d.t.Helper()
	must(d.t, json.Unmarshal([]byte(d.succeeds("list", "--from", d.url, "-w", "json")), &copies))
	return copies
}

func (d *destination) expectCopies(n int) []fullCopy {
	d.t.Helper()
	copies := d.list()
	if len(copies) != n {
		d.t.Fatalf("want %d full copies, got %+v", n, copies)
	}
	return copies
}

// awaitVerified waits until there are at least n copies, and the newest has been compared with the cluster.
func (d *destination) awaitVerified(n int) {
	d.t.Helper()
	testkit.WaitFor(d.t, fmt.Sprint("verified copy number ", n), func() bool {
		if len(d.files("manifests/*/verification_*.json")) < n {
			return false
		}
		d.expectNoFailedVerification()
		copies := d.list()
		return len(copies) >= n && copies[len(copies)-1].Verification.Compared
	})
}

// expectNoFailedVerification reads the records themselves, since list shows only one for each copy. It returns their paths.
func (d *destination) expectNoFailedVerification() []string {
	d.t.Helper()
	paths := d.files("manifests/*/verification_*.json")
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if os.IsNotExist(err) {
			continue // expired meanwhile
		}
		must(d.t, err)
		var v verification
		must(d.t, json.Unmarshal(text, &v))
		if v.Error != "" {
			d.t.Fatalf("%s: %s", path, text)
		}
	}
	return paths
}

// A daemon is quoin-backup run.
type daemon struct {
	*process
	metricsAddress string
}

func (d *destination) run(flags ...string) *daemon {
	d.t.Helper()
	address := lab.FreeAddress(d.t)
	args := slices.Concat([]string{"run", "--to", d.url, "--every=200ms", "--metrics-addr", address}, flags)
	return &daemon{startProcess(d.t, "quoin-backup", d.env, args...), address}
}

// metric returns the value of quoin_backup_NAME, or -1 if it is not served.
func (d *daemon) metric(name string) float64 {
	d.t.Helper()
	d.signal(0)
	r, err := (&http.Client{Timeout: waitTimeout}).Get("http://" + d.metricsAddress + "/metrics")
	if err != nil {
		return -1
	}
	defer r.Body.Close()
	page, err := io.ReadAll(r.Body)
	must(d.t, err)
	_, rest, found := strings.Cut(string(page), "\nquoin_backup_"+name+" ")
	if !found {
		return -1
	}
	value, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	must(d.t, err)
	return value
}

func (d *daemon) awaitMetric(name string, least float64) {
	d.t.Helper()
	testkit.WaitFor(d.t, fmt.Sprintf("quoin_backup_%s to reach %.0f", name, least), func() bool { return d.metric(name) >= least })
}

// awaitStored waits until the daemon reports that s is stored, and returns s.
func (d *daemon) awaitStored(s state) state {
	d.t.Helper()
	d.awaitMetric("revision", float64(s.revision))
	return s
}
