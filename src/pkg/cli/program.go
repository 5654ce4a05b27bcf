// Package cli runs the command lines of quoin's tools: it checks subcommands, reports errors and selects the exit code.
//
// A tool builds a tree of cobra commands, and passes it to Program.Execute. Program.Report then prints the error, if there is one.
// An error from Exit is a failure of the command. Every other error is a mistake in the command line.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/vfs"
)

// A Program holds the streams of one run, and what differs between the tools.
type Program struct {
	// Stdout must receive all output, so that a failed write fails the run even if the command does not check it.
	Stdout *human.ErrWriter
	Stderr io.Writer

	// UsageCode is the exit code after a mistake in the command line, and OutputCode after a failed write to Stdout.
	UsageCode, OutputCode Code

	// PrintUsage prints the usage text below an error from Usage, as etcd's tools do. The default is one line that refers to --help.
	PrintUsage bool
	// RepeatError prints a mistake again at the end, as etcdutl does.
	RepeatError bool
	// AllowMissingSubcommand makes a group without a subcommand print its help and succeed, as in etcd's tools.
	AllowMissingSubcommand bool

	// Explain returns the message for the failure of a command. The default is the function Explain.
	Explain func(error) string
	// Hint returns lines to print below a mistake, or "". It may be nil.
	Hint func(*cobra.Command) string
}

// Execute runs the command below root that args select. It returns that command and its error, for Report.
func (p *Program) Execute(ctx context.Context, root *cobra.Command, args []string) (*cobra.Command, error) {
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetArgs(append([]string{}, args...)) // cobra replaces nil with os.Args
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return Usage(err) })
	if group, err := checkSubcommand(root, args, p.AllowMissingSubcommand); err != nil {
		return group, err
	}
	cmd, err := root.ExecuteContextC(ctx)
	if lost := p.Stdout.Err(); lost != nil && (err == nil || err == lost) {
		err = Exit(p.OutputCode, fmt.Errorf("failed to write the output: %w", lost))
	}
	return cmd, err
}

// Report prints the error of cmd, and returns the exit code of the process. It returns 0 if err is nil.
func (p *Program) Report(cmd *cobra.Command, err error) int {
	if err == nil {
		return 0
	}
	exit, ok := errors.AsType[*ExitError](err)
	if !ok {
		p.reportMistake(cmd, err)
		return int(p.UsageCode)
	}
	if exit.Err != nil {
		plain.Fprintf(p.Stderr, "Error: %s\n", p.explain(exit.Err))
	}
	return int(exit.Code)
}

func (p *Program) explain(err error) string {
	if p.Explain != nil {
		return p.Explain(err)
	}
	return Explain(err)
}

// Explain returns the message of err as one line. It adds the likely cause to an error about file permissions.
func Explain(err error) string { return plain.Message(vfs.ExplainAccess(err).Error()) }

func (p *Program) reportMistake(cmd *cobra.Command, err error) {
	text := plain.Block(err.Error()) // it may list suggestions
	plain.Fprintf(p.Stderr, "Error: %s\n", text)
	if p.Hint != nil {
		if hint := p.Hint(cmd); hint != "" {
			plain.Fprintln(p.Stderr, plain.Block(hint))
		}
	}
	if p.PrintUsage && IsUsage(err) {
		plain.Fprintln(p.Stderr, plain.Block(cmd.UsageString()))
	} else {
		plain.Fprintf(p.Stderr, "Run '%s --help' for usage.\n", cmd.CommandPath())
	}
	if p.RepeatError {
		plain.Fprintf(p.Stderr, "Error: %s\n", text)
	}
}

// PrintWarning reports a mistake that does not fail the command.
func PrintWarning(stderr io.Writer, format string, args ...any) {
	plain.Fprintf(stderr, "Warning: %s\n", fmt.Sprintf(format, args...))
}
