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

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/vfs"
	"quoin.dev/utl/internal/printer"
	"quoin.dev/utl/internal/storefile"
)

// Process holds the arguments and output streams of a run, so that tests can substitute them.
type Process struct {
	// Name is the program name in usage texts and completion scripts.
	Name string
	// Args are the arguments without the program name.
	Args []string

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
	inputflag.Each(root, a.flagReader().Wrap)
	root.SetArgs(p.Args)
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	if cmd, err := unknownSubcommand(root, p.Args); err != nil {
		return int(a.report(cmd, err))
	}
	cmd, err := root.ExecuteC()
	if err == nil {
		err = outputError(out.Err()) // catches unchecked writes, such as the help text
	}
	if err == nil {
		return int(success)
	}
	if errors.Is(err, errLossy) {
		return int(lossy)
	}
	return int(a.report(cmd, err))
}

// interruptible returns a context for operations that must clean up. The first SIGINT or SIGTERM cancels it, and the second
// terminates the process. All other operations are safe to kill at any time.
func (a *app) interruptible() (ctx context.Context, stop context.CancelFunc) {
	ctx, stop = signal.NotifyContext(a.ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// exitCode is the exit status of the process. Scripts written for etcdutl use it to distinguish failures.
type exitCode int

const (
	success      exitCode = 0
	failure      exitCode = 1   // the operation failed, or the flags were invalid
	lossy        exitCode = 3   // a salvage succeeded, but data may be lost
	badFeature   exitCode = 4   // an unknown format, or one that the command does not support
	ioFailure    exitCode = 6   // the output could not be written
	badArguments exitCode = 128 // the arguments contradict each other
)

// exitError is an error with an exit code.
type exitError struct {
	code exitCode
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func exit(code exitCode, err error) error { return &exitError{code, err} }

// failed attaches the exit code to the error of a failed operation. It returns nil if err is nil.
func failed(err error) error {
	if err == nil {
		return nil
	}
	return exit(failure, err)
}

// badArgs returns the error for invalid arguments.
func badArgs(sentence string) error { return exit(badArguments, errors.New(sentence)) }

// outputError attaches the exit code to an error from writing the output. It returns nil if err is nil.
func outputError(err error) error {
	if err == nil {
		return nil
	}
	return exit(ioFailure, err)
}

// report prints err and returns the exit code. It adds the usage text after an invalid invocation, but not if the command ran.
func (a *app) report(cmd *cobra.Command, err error) exitCode {
	exit, ran := errors.AsType[*exitError](err)
	text := vfs.ExplainAccess(err).Error()
	if ran { // otherwise it is about the command line, and may have a list of suggestions
		text = plain.Message(text)
	}
	plain.Fprintf(a.Stderr, "Error: %s\n", plain.Block(text))
	if hint := a.commandHint(cmd); hint != "" {
		plain.Fprintln(a.Stderr, plain.Block(hint))
	}
	if ran {
		return exit.code
	}
	if _, usage := errors.AsType[*usageError](err); usage || cmd.Runnable() {
		plain.Fprintf(a.Stderr, "%s\n", plain.Block(cmd.UsageString()))
	} else {
		plain.Fprintf(a.Stderr, "Run '%s --help' for usage.\n", cmd.CommandPath())
	}
	if a.Name == etcdutlName { // etcdutl prints the error twice
		plain.Fprintf(a.Stderr, "Error: %s\n", plain.Block(text))
	}
	return failure
}

// usageError is an error in the flags; the usage of the command is printed below it.
type usageError struct{ error }

// printer returns the printer for --write-out, or an error if the format is unsupported.
func (a *app) printer() (*printer.Printer, error) {
	p, err := printer.New(a.writeOut, a.Stdout)
	if err != nil {
		return nil, exit(badFeature, err)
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
