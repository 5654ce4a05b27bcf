package command

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

// runbookHelp ends the help of a command that shows a plan and changes the cluster.
const runbookHelp = "The plan is shown first. In a terminal, the command then asks for confirmation unless --yes is set; in a\n" +
	"script, it proceeds. If it is interrupted, run it again. With authentication enabled, it requires the root role."

// runbookFlags are the flags of the commands that show a plan.
type runbookFlags struct{ dryRun, yes bool }

func (f *runbookFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the plan and change nothing")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
}

// runbook connects run to the cluster and the operator.
func (a *app) runbook(cmd *cobra.Command, f runbookFlags, run func(context.Context, *admin.Cluster, *term.Runner) error) error {
	if _, err := a.setup(cmd, false); err != nil {
		return err
	}
	if err := a.requireSimple(cmd); err != nil {
		return err
	}
	return a.withRunner(cmd, f, a.Stdout, run)
}

// runbookWithResult is like runbook, but also supports JSON and YAML. Then stdout has only the result, if there is one, and the
// text goes to stderr.
func runbookWithResult[T any](a *app, cmd *cobra.Command, f runbookFlags,
	run func(context.Context, *admin.Cluster, *term.Runner) (*T, error),
) error {
	if _, err := a.setup(cmd, false); err != nil {
		return err
	}
	text, structured := a.Stdout, a.flags.writeOut == "json" || a.flags.writeOut == "yaml"
	if structured {
		text = a.Stderr
	} else if err := a.requireSimple(cmd); err != nil {
		return err
	}
	return a.withRunner(cmd, f, text, func(ctx context.Context, cluster *admin.Cluster, runner *term.Runner) error {
		result, err := run(ctx, cluster, runner)
		if structured && result != nil {
			return errors.Join(err, a.writeDocument(result))
		}
		return err
	})
}

// requireSimple rejects other formats. ETCDCTL_WRITE_OUT is meant for other commands, and must not get in the way in an emergency.
func (a *app) requireSimple(cmd *cobra.Command) error {
	if cmd.Flag("write-out").Changed && a.flags.writeOut != "simple" {
		return outputError(&printer.UnsupportedError{Format: a.flags.writeOut})
	}
	return nil
}

func (a *app) withRunner(cmd *cobra.Command, f runbookFlags, out io.Writer, run func(context.Context, *admin.Cluster, *term.Runner) error) error {
	cfg, err := a.clientConfig()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(cfg.Endpoints, func(ep string) bool { return strings.TrimSpace(ep) != "" }) {
		return cli.Exit(cli.BadConnection, errNoEndpoints)
	}
	ctx, stop := a.Interruptible(a.ctx)
	defer stop()
	cfg.Context = ctx
	cluster := admin.New(cfg, a.flags.commandTimeout)
	defer cluster.Close()
	runner := &term.Runner{Out: out, Err: a.Stderr, Program: a.shell(cmd, cfg).Line(nil), DryRun: f.dryRun}
	if !f.yes && isTerminal(a.Stdin) {
		runner.Confirm = a.confirm
	}
	switch err := run(ctx, cluster, runner); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return cli.Exit(cli.Interrupted, errors.New("interrupted; run the same command again to finish"))
	default:
		return failed(err)
	}
}
