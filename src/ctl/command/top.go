package command

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"quoin.dev/ctl/internal/observe/monitor"
	"quoin.dev/ctl/internal/observe/top"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

const (
	defaultTopRows = 10
	minTopInterval = 100 * time.Millisecond
)

type topFlags struct {
	monitor.Query
	section  top.Section
	sort     string
	limit    int
	interval time.Duration
	once     bool
}

func (a *app) topCommand() *cobra.Command {
	var f topFlags
	cmd := &cobra.Command{
		Use:     "top [" + strings.Join(words(top.Sections[1:]), "|") + "]",
		GroupID: groupMaintenance,
		Short:   "Show which clients and keys cause the load and fill the database",
		Long: "Show the load on all members, and where it comes from:\n\n" +
			"  clients   by address, user and certificate name, each with its heaviest method and prefix\n" +
			"  prefixes  the key prefixes that are read and written\n" +
			"  keys      the single keys that are read and written\n" +
			"  methods   the gRPC methods\n" +
			"  watchers  per client; slow ones do not read their events in time, and lagging ones are catching up\n" +
			"  space     the largest prefixes and keys, including the history that a compaction would discard\n\n" +
			"Without an argument, top shows an overview. In a terminal it updates until you press q; press ? for the other keys.\n" +
			"Otherwise, or with --once, it prints one report. A JSON or YAML report has all lists, but has space only for the\n" +
			"overview and for space.\n\n" +
			"Rates are averages over --window. TIME/S is the time spent serving requests per second, HELD the memory that open\n" +
			"calls hold now, and PEAK the most that one request needed. SHARE is the part of the total by --sort; by default,\n" +
			"it is the largest of a row's shares of requests, bytes, time and held memory. Members keep the last 15 minutes, so\n" +
			"top also shows a burst that has passed. Above a few hundred requests a second, the rates of small requests are\n" +
			"estimates.\n\n" +
			"top needs no quorum, except to log in with a password. With authentication enabled, it requires the root role.\n" +
			"For etcd members it shows the methods, traffic and watcher counts from /metrics, and with --scan the size of the\n" +
			"current keys.",
		Example: cli.Examples(a.Name,
			"top",
			"top clients --sort=memory --member=node1",
			"top prefixes --window=15m --once",
			"top space --limit=30 --once",
			"top --write-out=json | jq '.clients[0]'"),
		ValidArgs: words(top.Sections[1:]),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(args); err != nil {
				return err
			}
			return a.top(cmd, f)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.sort, "sort", string(top.ByShare), "rank by "+oneOf(top.Orders))
	fs.DurationVar(&f.Window, "window", top.Windows[0], "period to average over, up to 15m")
	fs.StringVar(&f.Member, "member", "", "show only the member with this name or ID")
	fs.IntVar(&f.limit, "limit", 0, fmt.Sprintf("rows per list, up to %d; 0 fills the terminal, or prints %d", monitor.MaxRows, defaultTopRows))
	fs.DurationVar(&f.interval, "interval", time.Second, "time between updates in a terminal")
	fs.BoolVar(&f.once, "once", false, "print one report and exit, even in a terminal")
	fs.BoolVar(&f.Scan, "scan", false, "on etcd, read all keys and values once to measure their space; this loads the member")
	_ = cmd.RegisterFlagCompletionFunc("sort", cobra.FixedCompletions(words(top.Orders), cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	_ = cmd.RegisterFlagCompletionFunc("member", func(cmd *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return a.completeMember(anyMember)(cmd, nil, typed)
	})
	return cmd
}

func words[T ~string](list []T) []string {
	all := make([]string, len(list))
	for i, word := range list {
		all[i] = string(word)
	}
	return all
}

func oneOf[T ~string](list []T) string {
	last := len(list) - 1
	return strings.Join(words(list[:last]), ", ") + " or " + string(list[last])
}

// check validates the flags and sets the section. Like a command, a section may be abbreviated.
func (f *topFlags) check(args []string) error {
	f.section = top.Overview
	if len(args) > 0 {
		i := slices.IndexFunc(top.Sections, func(s top.Section) bool { return strings.HasPrefix(string(s), args[0]) })
		if i < 0 || len(args) > 1 {
			return cli.BadArgs(fmt.Sprintf("top takes one of %s, but got %q", oneOf(top.Sections[1:]), args))
		}
		f.section = top.Sections[i]
	}
	switch {
	case !slices.Contains(top.Orders, top.Order(f.sort)):
		return cli.BadArgs(fmt.Sprintf("--sort must be %s, but is %q", oneOf(top.Orders), f.sort))
	case f.Window < time.Second || f.Window > slices.Max(top.Windows):
		return cli.BadArgs("--window must be between 1s and " + top.WindowName(slices.Max(top.Windows)))
	case f.limit < 0 || f.limit > monitor.MaxRows:
		return cli.BadArgs(fmt.Sprintf("--limit must be between 0 and %d", monitor.MaxRows))
	case f.interval < minTopInterval:
		return cli.BadArgs(fmt.Sprintf("--interval must be at least %v", minTopInterval))
	}
	f.Space = f.section.ShowsSpace()
	return nil
}

func (a *app) top(cmd *cobra.Command, f topFlags) error {
	if _, err := a.setup(cmd, false); err != nil {
		return err
	}
	format := a.flags.writeOut
	if format == "fields" || format == "protobuf" {
		return outputError(&printer.UnsupportedError{Format: format})
	}
	cfg, err := a.clientConfig()
	if err != nil {
		return err
	}
	if format == "simple" && !f.once && isTerminal(a.Process.Stdin) && isTerminal(a.rawStdout) && a.getenv("TERM") != "dumb" {
		return a.liveTop(cfg, f)
	}
	usage := monitor.NewUsage(cfg, a.flags.commandTimeout)
	defer usage.Close()
	sample, err := usage.Sample(f.Query)
	if err != nil {
		return failed(err)
	}
	report := top.NewReport(sample, top.Order(f.sort), cmp.Or(f.limit, defaultTopRows))
	if err := a.printTop(report, f.section); err != nil {
		return outputError(err)
	}
	if !slices.ContainsFunc(sample.Sources, func(s top.Source) bool { return s.Top != nil }) && sample.Space == nil {
		return cli.Exit(cli.Failure, nil)
	}
	return nil
}

func (a *app) printTop(r *top.Report, section top.Section) error {
	if format := a.flags.writeOut; format != "json" && format != "yaml" {
		width, _ := a.terminalSize()
		return r.WriteText(a.Stdout, section, width)
	}
	return a.writeDocument(r)
}

// terminalSize returns the size of stdout, or zeros if it is not a terminal.
func (a *app) terminalSize() (width, height int) {
	if f, ok := a.rawStdout.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil {
			return width, height
		}
	}
	return 0, 0
}
