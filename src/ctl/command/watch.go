package command

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// The environment variables that can replace the arguments of watch.
const (
	watchKeyVariable = "ETCDCTL_WATCH_KEY"
	watchEndVariable = "ETCDCTL_WATCH_RANGE_END"
)

var errWatchCanceled = errors.New("watch is canceled by the server")

type watchFlags struct {
	interactive    bool
	prefix         bool
	prevKV         bool
	progressNotify bool
	rev            int64
	since          sinceFlag
}

func (f *watchFlags) register(fs *pflag.FlagSet) {
	fs.BoolVarP(&f.interactive, "interactive", "i", false, "read watch and progress commands from stdin, one per line")
	fs.BoolVar(&f.prefix, "prefix", false, "watch all keys with the given prefix")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the previous key-value pair")
	fs.BoolVar(&f.progressNotify, "progress-notify", false, "print periodic progress notifications while there are no events")
	fs.Int64Var(&f.rev, "rev", 0, "revision to start from (0: only new events)")
	fs.Var(&f.since, "since", "revision to start from, or -N to replay the last N revisions"+cli.NotInEtcdMark)
}

// watch describes one watch: its keys, its start revision, and the command to run for each event.
type watch struct {
	keyRange
	since   sinceFlag
	opts    []client.OpOption // in addition to keyRange.opts
	command []string
}

func (a *app) watchCommand() *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:     "watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
		GroupID: groupKV,
		Short:   "Watch a key or a range of keys for changes",
		Long: "Watch a key, a prefix, or the keys up to but not including [range_end], until interrupted.\n\n" +
			"Each event is printed as three lines: PUT or DELETE, the key, and the value.\n\n" +
			"A command after -- runs once per event, with ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE,\n" +
			"ETCD_WATCH_KEY and ETCD_WATCH_VALUE in its environment. If it fails, the watch exits.\n\n" +
			"--since=-100 first replays the events of the last 100 revisions. You cannot start from a timestamp,\n" +
			"because revisions have none.\n\n" +
			"Instead of the arguments, you can set " + watchKeyVariable + " and " + watchEndVariable + ".\n\n" +
			"With --interactive, each line of stdin is one of these commands:\n\n" +
			"  watch [options] <key> [range_end] [-- command]   start a watch\n" +
			"  progress                                         request a progress notification",
		Example: cli.Examples(a.Name,
			"watch greeting",
			"watch --prefix session/ --prev-kv",
			"watch a z --rev=42 --write-out=json",
			"watch --prefix '' --since=-100",
			"watch config -- ./reload.sh",
			"watch --interactive"),
		Annotations: map[string]string{watchKeyVariable: "", watchEndVariable: ""},
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.interactive && len(args) > 0 {
				cli.PrintWarning(a.Stderr, "watch --interactive reads from stdin and takes no arguments, but got %q", args)
			}
			if f.interactive {
				return a.watchInteractive(cmd)
			}
			w, err := a.newWatch(f, args, cmd.ArgsLenAtDash())
			if err != nil {
				return cli.Exit(cli.BadArguments, err)
			}
			return a.watch(cmd, w)
		},
	}
	f.register(cmd.Flags())
	return cmd
}

var errWatchEndPrefix = errors.New("`range_end` and `--prefix` are mutually exclusive")

// newWatch parses the arguments of a watch. Unless dash is -1, args[dash:] is the command to run.
func (a *app) newWatch(f watchFlags, args []string, dash int) (watch, error) {
	dashLast := dash == len(args)
	var command []string
	if dash >= 0 {
		args, command = args[:dash], args[dash:]
	}
	key, end := a.getenv(watchKeyVariable), a.getenv(watchEndVariable)
	switch {
	case key == "" && end != "":
		return watch{}, fmt.Errorf("%s is empty but got %s=%q", watchKeyVariable, watchEndVariable, end)
	case dashLast:
		return watch{}, errors.New("bad number of arguments (found separator --, but no commands)")
	case key != "" && len(args) > 0:
		return watch{}, errors.New("bad number of arguments (found conflicting environment key)")
	case key != "":
		args = []string{key}
		if end != "" {
			args = append(args, end)
		}
	case len(args) == 0:
		return watch{}, errors.New("bad number of arguments")
	}
	if len(args) > 2 {
		cli.PrintWarning(a.Stderr, "watch command takes a key and an optional range_end, but got %q; "+
			"put -- before a command to run", args)
		args = args[:1] // as etcdctl does
	}
	if len(args) > 1 && f.prefix {
		return watch{}, errWatchEndPrefix
	}
	if f.since.revision != 0 && f.rev != 0 {
		return watch{}, errors.New("`--since` and `--rev` cannot be set at the same time, choose one")
	}
	w := watch{keyRange: keyRange{key: args[0]}, since: f.since, opts: f.options(), command: command}
	if len(args) > 1 {
		w.keyRange.opts = append(w.keyRange.opts, client.WithRange(args[1]))
	}
	if f.prefix {
		w.keyRange.opts = append(w.keyRange.opts, client.WithPrefix())
	}
	return w, nil
}

func (f *watchFlags) options() []client.OpOption {
	opts := []client.OpOption{client.WithRev(f.rev)}
	if f.prevKV {
		opts = append(opts, client.WithPrevKV())
	}
	if f.progressNotify {
		opts = append(opts, client.WithProgressNotify())
	}
	return opts
}

func (a *app) watch(cmd *cobra.Command, w watch) error {
	c, out, err := a.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	defer a.reportStalls(c, nil, true)()
	ctx := client.WithRequireLeader(a.ctx)
	changes, err := a.startWatch(ctx, c, w)
	if err != nil {
		return failed(err)
	}
	if err := a.follow(ctx, changes, w, func(r client.WatchResponse) error { return a.showChanges(r, w, out) }); err != nil {
		return err
	}
	return cli.Exit(cli.Interrupted, errWatchCanceled)
}

// follow prints each watch response and runs the command for each event. It returns when the watch ends or on a fatal error.
func (a *app) follow(ctx context.Context, changes client.WatchChan, w watch, show func(client.WatchResponse) error) error {
	for r := range changes {
		if err := show(r); err != nil {
			return err
		}
		if len(w.command) == 0 {
			continue
		}
		for _, ev := range r.Events {
			if err := a.runForEvent(ctx, w.command, r.Header.GetRevision(), ev); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *app) showChanges(r client.WatchResponse, w watch, out printer.Printer) error {
	if r.Canceled {
		reason := r.CancelReason
		if reason == "" {
			reason = r.Err().Error()
		}
		plain.Fprintf(a.Stderr, "watch was canceled (%s)\n", reason)
		if w.since.revision != 0 && r.CompactRevision > 0 {
			plain.Fprintf(a.Stderr, "the oldest available revision is %d; use --since=%[1]d\n", r.CompactRevision)
		}
	}
	if r.IsProgressNotify() {
		plain.Fprintf(a.Stdout, "progress notify: %d\n", r.Header.GetRevision())
	}
	if r.Canceled && r.CompactRevision == 0 {
		// The reason was printed above. Like etcdctl, omit it and the header from the formatted output.
		r.Header, r.CancelReason = nil, ""
	}
	return outputError(out.Watch(r))
}

// runForEvent runs the watch's command for one event. revision is the store revision from the response header.
func (a *app) runForEvent(ctx context.Context, command []string, revision int64, ev *client.Event) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = slices.Concat(a.Env, []string{
		fmt.Sprintf("ETCD_WATCH_REVISION=%d", revision),
		fmt.Sprintf("ETCD_WATCH_EVENT_TYPE=%q", ev.GetType()),
		fmt.Sprintf("ETCD_WATCH_KEY=%q", ev.GetKv().GetKey()),
		fmt.Sprintf("ETCD_WATCH_VALUE=%q", ev.GetKv().GetValue()),
	})
	cmd.Stdout, cmd.Stderr = a.rawStdout, a.Stderr
	if err := cmd.Run(); err != nil && ctx.Err() == nil {
		plain.Fprintf(a.Stderr, "command %q error (%v)\n", command, err)
		return cli.Exit(cli.Failure, nil)
	}
	return nil
}
