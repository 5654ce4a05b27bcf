// Package command implements the quoinutl command line: it runs operations on storage files and prints the results.
package command

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/utl/internal/printer"
	"quoin.dev/utl/internal/storefile"
)

// etcdutlName is the program name that selects exact compatibility with etcdutl.
const etcdutlName = "etcdutl"

// Process holds the arguments and output streams of a run, so that tests can substitute them.
type Process struct {
	// Name is the program name in usage texts and completion scripts.
	Name string
	// Args are the arguments without the program name.
	Args []string

	// Stdin holds the requests of the ranges command. Nil means os.Stdin.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Terminal is the standard input if a person can answer questions there, and otherwise nil.
	Terminal io.Reader
}

// app is one run of the program.
type app struct {
	Process
	ctx      context.Context
	logger   *zap.Logger
	writeOut string
	lockWait time.Duration
}

// Run executes one command line and returns the exit code of the process.
func Run(ctx context.Context, p Process) int {
	out := &human.ErrWriter{To: p.Stdout}
	p.Stdout = out
	a := &app{Process: p, ctx: ctx, logger: newLogger(p.Stderr)}
	root := a.rootCommand()
	root.SetIn(p.Stdin)
	inputflag.Each(root, a.flagReader().Wrap)
	program := cli.Program{
		Stdout: out, Stderr: p.Stderr,
		UsageCode: cli.Failure, OutputCode: cli.IOFailure,
		PrintUsage:             true,
		RepeatError:            p.Name == etcdutlName,
		AllowMissingSubcommand: p.Name == etcdutlName,
		Hint:                   a.commandHint,
	}
	cmd, err := program.Execute(ctx, root, p.Args)
	if _, unknown := errors.AsType[*cli.UnknownCommandError](err); err != nil && !unknown {
		err = cli.Usage(err) // etcdutl prints the usage after every other mistake; an exit code takes precedence
	}
	return program.Report(cmd, err)
}

// interruptible returns a context for operations that must clean up. The first SIGINT or SIGTERM cancels it, and the second
// terminates the process. All other operations are safe to kill at any time.
func (a *app) interruptible() (ctx context.Context, stop context.CancelFunc) {
	ctx, stop = signal.NotifyContext(a.ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// printer returns the printer for --write-out, or an error if the format is unsupported.
func (a *app) printer() (*printer.Printer, error) {
	p, err := printer.New(a.writeOut, a.Stdout)
	if err != nil {
		return nil, cli.Exit(cli.BadFeature, err)
	}
	return p, nil
}

// fileOptions returns the options for opening database files.
func (a *app) fileOptions() storefile.Options {
	const forever = 1<<63 - 1 // the largest time.Duration, about 292 years
	o := storefile.Options{LockWait: a.lockWait, Logger: a.logger}
	if o.LockWait <= 0 {
		o.LockWait = forever
	}
	return o
}
