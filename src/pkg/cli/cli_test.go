package cli_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
)

// newTool returns a tool whose command "member add" returns result.
func newTool(result error) *cobra.Command {
	member := &cobra.Command{Use: "member", Short: "Manage members"}
	member.AddCommand(&cobra.Command{
		Use: "add", Short: "Add a member", Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error { return result },
	})
	root := &cobra.Command{Use: "tool", Version: "1.2"}
	root.PersistentFlags().StringSlice("endpoints", nil, "")
	root.SetHelpCommand(cli.HelpCommand("tool", "member"))
	root.AddCommand(member, cli.VersionCommand("tool", "etcdtool", "3.7.1", "1.2"), cli.CompletionCommand("tool"))
	return root
}

func run(t *testing.T, p cli.Program, root *cobra.Command, stdout io.Writer, line string) (code int, stderr string) {
	var errOut strings.Builder
	p.Stdout, p.Stderr = &human.ErrWriter{To: stdout}, &errOut
	p.UsageCode, p.OutputCode = 2, cli.IOFailure
	code = p.Report(p.Execute(t.Context(), root, strings.Fields(line)))
	return code, errOut.String()
}

func TestCommandLines(t *testing.T) {
	for _, c := range []struct {
		name, line     string
		program        cli.Program
		result         error
		code           int
		stdout, stderr string // a part of the stream; "" means that it is empty
	}{
		{name: "success", line: "member add"},
		{name: "no arguments", stdout: "Usage:"},
		{name: "help flag before the subcommand", line: "member --help add", stdout: "Add a member\n\nUsage:"},
		{name: "help command", line: "help member", stdout: "Manage members\n\nUsage:"},
		{name: "version flag", line: "--version", stdout: "tool version 1.2"},
		{name: "version command", line: "version", stdout: "etcdtool version: 3.7.1\nAPI version: 3.7\ntool version: 1.2\n"},
		{name: "completion script", line: "completion zsh", stdout: "#compdef tool"},
		{name: "completion request", line: "__complete mem", stdout: "member", stderr: "Completion ended"},

		{name: "unknown subcommand", line: "member ad", code: 2, stderr: "Did you mean this?\n\tadd\n"},
		{name: "unknown subcommand and flag", line: "member join --now", code: 2, stderr: `unknown command "join"`},
		{name: "unknown help topic", line: "help member join", code: 2, stderr: `unknown command "join"`},
		{name: "missing subcommand", line: "member --endpoints a", code: 2, stderr: "tool member requires a subcommand"},
		{name: "missing subcommand allowed", line: "member", program: cli.Program{AllowMissingSubcommand: true}, stdout: "Usage:"},
		{name: "extra argument", line: "member add a:1", code: 2, stderr: "did you mean --endpoints=a:1?"},
		{name: "unknown flag", line: "member --x\x1b", code: 2, stderr: "--x\\x1b\nRun 'tool member --help' for usage.\n"},
		{name: "usage text", line: "member --x", program: cli.Program{PrintUsage: true}, code: 2, stderr: "--x\nUsage:"},
		{name: "repeated error", line: "--x", program: cli.Program{RepeatError: true}, code: 2, stderr: "usage.\nError: unknown flag"},

		{name: "failure", line: "member add", result: cli.Failed(errors.New("a\nb")), code: 1, stderr: "Error: a; b\n"},
		{name: "failure that keeps its code", line: "member add", result: cli.Failed(cli.BadArgs("no")), code: 128, stderr: "Error: no\n"},
		{name: "failure that was printed", line: "member add", result: cli.Exit(3, nil), code: 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			var stdout strings.Builder
			code, stderr := run(t, c.program, newTool(c.result), &stdout, c.line)
			if code != c.code {
				t.Errorf("exit code %d, want %d", code, c.code)
			}
			checkStream(t, "stdout", stdout.String(), c.stdout)
			checkStream(t, "stderr", stderr, c.stderr)
		})
	}
}

func checkStream(t *testing.T, name, got, part string) {
	t.Helper()
	if !strings.Contains(got, part) || part == "" && got != "" {
		t.Errorf("%s is %q, want %q", name, got, part)
	}
}

func TestRepeatableFlagIsSetOnce(t *testing.T) {
	root := newTool(nil)
	run(t, cli.Program{AllowMissingSubcommand: true}, root, io.Discard, "member --endpoints a")
	if got, err := root.PersistentFlags().GetStringSlice("endpoints"); !slices.Equal(got, []string{"a"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("the disk is full") }

func TestLostOutputFailsTheRun(t *testing.T) {
	for _, line := range []string{"version", "--version", "--help", "completion bash"} {
		code, stderr := run(t, cli.Program{}, newTool(nil), fullDisk{}, line)
		if code != int(cli.IOFailure) || !strings.Contains(stderr, "the disk is full") {
			t.Errorf("%s: exit code %d, stderr %q", line, code, stderr)
		}
	}
}
