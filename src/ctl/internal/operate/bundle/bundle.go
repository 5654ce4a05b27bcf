// Package bundle saves the status, settings, metrics and profiles of all members in one archive, without values or secrets.
//
// It never reads a value. Of /debug/vars and the usage reports it keeps only parts that are known to be safe, and package admin
// redacts the settings.
package bundle

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"quoin.dev/api/usagepb"
	"quoin.dev/api/version"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

// MaxCPUProfile is the longest CPU profile that members record.
const MaxCPUProfile = time.Minute

// Cluster is the part of admin.Cluster that Run uses.
type Cluster interface {
	Endpoints() []string
	Facts() (diagnosis.Facts, error)
	Settings(context.Context, admin.Member) (admin.Settings, error)
	Top(context.Context, admin.Member, *usagepb.TopRequest) (*usagepb.TopResponse, error)
	Space(context.Context, admin.Member) (*usagepb.SpaceResponse, error)
	Page(ctx context.Context, m admin.Member, path string) ([]byte, error)
	Profile(ctx context.Context, m admin.Member, name string, duration time.Duration) ([]byte, error)
}

// Options select the contents.
type Options struct {
	// Path is the archive. If it is "", the name has the current time.
	Path string
	// CPUProfile is how long to profile the CPU; 0 omits that profile.
	CPUProfile time.Duration
	// KeyNames includes the names of the busiest and the largest keys.
	KeyNames bool
}

// collector is one run.
type collector struct {
	*term.Runner
	options Options
	cluster Cluster
	start   time.Time
	members admin.Members

	mu        sync.Mutex // guards the fields below
	files     []file
	missing   []string // what was not collected, and why
	responded int      // members that delivered anything
}

// Run writes the archive, even if parts are missing. It fails if no member responded.
func Run(ctx context.Context, cluster Cluster, runner *term.Runner, o Options) error {
	c := &collector{Runner: runner, options: o, cluster: cluster, start: time.Now().UTC()}
	root := "quoin-debug-" + c.start.Format("20060102T150405Z")
	path := cmp.Or(o.Path, root+".tar.gz")
	if err := checkDestination(path); err != nil {
		return err
	}
	if err := c.Track(func(p *term.Progress) error { return c.examine(ctx, p) }); err != nil {
		return err
	}
	collect := term.Step{Title: "Collect the status, settings, metrics, load and profiles of " + c.members.Names(), Do: c.collect}
	if collect.Caution = "No values, secrets or key names are included."; o.KeyNames {
		collect.Caution = "Key names are included, but no values or secrets."
	}
	write := term.Step{Title: "Write " + path, Do: func(context.Context, *term.Progress) error {
		c.add("README.txt", c.readme())
		return save(path, root, c.start, c.files)
	}}
	if done, err := c.Run(ctx, []term.Step{collect, write}); !done {
		return err
	}
	if c.responded == 0 {
		return fmt.Errorf("no member responded, so %s has only the errors; check --endpoints and the TLS flags", path)
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	c.Printf("Done. Saved %s (%s). It has no server logs; get those with `journalctl -u quoin` on each machine.", path, human.Bytes(uint64(info.Size())))
	return nil
}

// checkDestination finds the usual mistakes before the collection takes its time.
func checkDestination(path string) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file; give the name of the archive", path)
	}
	_, err := os.Stat(filepath.Dir(path))
	return err
}

// examine finds the members and records the cluster's status. Without a member list, as after a failed login, it falls back to
// the endpoints, whose HTTP pages need no login.
func (c *collector) examine(ctx context.Context, p *term.Progress) error {
	p.Detail("querying the members")
	facts, err := c.cluster.Facts()
	for i := range facts.Members {
		m := &facts.Members[i]
		if !c.options.KeyNames {
			m.Top, m.Space = withoutKeys(m.Top), nil
		}
		c.members = append(c.members, admin.Member{Member: *m})
	}
	if err != nil {
		c.missing = append(c.missing, fmt.Sprintf("the cluster's status: %v", err))
		c.Printf("The cluster's status is unknown: %v", err)
	} else {
		c.addStatus(facts)
	}
	if len(c.members) == 0 {
		for _, endpoint := range c.cluster.Endpoints() {
			c.members = append(c.members, admin.Member{Member: diagnosis.Member{Listed: &client.Member{Name: endpoint}, Endpoint: endpoint}})
		}
	}
	return ctx.Err()
}

func (c *collector) addStatus(facts diagnosis.Facts) {
	report := diagnosis.Judge(facts)
	text := render("simple", func(out printer.Printer) error { return out.Report(report) })
	c.add("status.txt", text)
	c.add("status.json", render("json", func(out printer.Printer) error { return out.Report(report) }))
	list := &client.MemberListResponse{}
	for _, m := range facts.Members {
		list.Members = append(list.Members, m.Listed)
	}
	c.add("members.txt", render("table", func(out printer.Printer) error { return out.MemberList(list) }))
	verdict, _, _ := bytes.Cut(text, []byte("\n"))
	c.Printf("%s", verdict)
}

// render returns what a printer writes.
func render(format string, write func(printer.Printer) error) []byte {
	var b bytes.Buffer
	out, err := printer.New(format, &b, printer.Options{Err: io.Discard})
	if err == nil {
		err = write(out)
	}
	if err != nil {
		fmt.Fprintln(&b, err)
	}
	return b.Bytes()
}

// collect asks all members at once, so that their data describes the same moment.
func (c *collector) collect(ctx context.Context, p *term.Progress) error {
	p.Detail("collecting")
	if d := c.options.CPUProfile; d > 0 {
		p.Detail("collecting, and profiling the CPU for %v", d)
	}
	var collecting sync.WaitGroup
	for i, dir := range directories(c.members) {
		collecting.Go(func() { c.collectMember(ctx, p, c.members[i], dir) })
	}
	collecting.Wait()
	return ctx.Err()
}

func (c *collector) collectMember(ctx context.Context, p *term.Progress, m admin.Member, dir string) {
	items := c.items(m)
	errs := make([]error, len(items))
	got := 0
	for i, it := range items {
		var content []byte
		if content, errs[i] = it.fetch(ctx); len(content) > 0 {
			c.add("members/"+dir+"/"+it.name, content)
			errs[i] = nil
			got++
		} else if got == 0 && m.Status == nil { // each further request would wait for the same silent member
			if m.Trouble != "" {
				errs[i] = errors.New(m.Trouble)
			}
			items, errs = []item{{name: "all files"}}, errs[i:i+1]
			break
		}
	}
	if ctx.Err() != nil {
		return
	}
	gaps := describeGaps(items, errs)
	c.mu.Lock()
	c.responded += min(got, 1)
	for _, gap := range gaps {
		c.missing = append(c.missing, m.Name()+": "+gap)
	}
	c.mu.Unlock()
	text := plain.Sprintf("%s: %d files", m.Name(), got)
	for _, gap := range gaps {
		text += plain.Sprintf("\n  missing %s", gap)
	}
	p.Printf("%s", plain.Block(text))
}

// describeGaps returns one line for each reason why items are missing.
func describeGaps(items []item, errs []error) (lines []string) {
	var reasons []string
	for i, err := range errs {
		if err == nil {
			continue
		}
		if at := slices.Index(reasons, err.Error()); at >= 0 {
			lines[at] += ", " + items[i].name
		} else {
			reasons, lines = append(reasons, err.Error()), append(lines, items[i].name)
		}
	}
	for i := range lines {
		lines[i] += ": " + reasons[i]
	}
	return lines
}

func (c *collector) add(name string, content []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files = append(c.files, file{name, content})
}

const contents = `
status.txt, status.json   the output of quoinctl status
members.txt               the member list
members/NAME/
  version.json            the server and cluster version
  status.json             the member's own status, with its alarms and errors
  readyz.txt              its readiness checks
  settings.txt            the settings that were given or differ from the defaults; secrets are ***
  metrics.txt             /metrics
  vars.json               the raft state and Go's memory statistics
  load.json               the heaviest clients and methods of the last 15 minutes
  space.json              the largest prefixes and keys; only with --key-names
  *.pprof                 profiles, for go tool pprof
`

func (c *collector) readme() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "Collected by quoinctl %s at %s.\n%s", version.Product, c.start.Format(time.RFC3339), contents)
	if len(c.missing) > 0 {
		b.WriteString("\nMissing:\n")
	}
	for _, line := range slices.Sorted(slices.Values(c.missing)) {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	return b.Bytes()
}
