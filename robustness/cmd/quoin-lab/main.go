// Command quoin-lab runs etcd-compatible clusters under load, injects faults, and checks their guarantees or an application that uses them.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

// Exit codes.
const (
	exitFailed       = 1
	exitUsage        = 2
	exitInconclusive = 3
)

const exitCodesHelp = `Exit codes:
  0  passed: at least one scenario ran, and every one that ran passed
  1  failed: a check found a violation
  2  invalid usage
  3  inconclusive: a run could not start or finish, a fault had no effect, or every scenario was skipped`

// These errors select the exit code of a command that has already printed the details.
var (
	errFailed       = errors.New("a check failed")
	errInconclusive = errors.New("a run was inconclusive")
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == supervisor.Argument {
		os.Exit(exitCode(supervisor.Main(os.Args[2:])))
	}
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()
	os.Exit(exitCode(command().ExecuteContext(ctx)))
}

func exitCode(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errFailed):
		return exitFailed
	case errors.Is(err, errInconclusive):
		return exitInconclusive
	default:
		fmt.Fprintln(os.Stderr, "quoin-lab:", err)
		return exitUsage
	}
}

// inconclusive prints an error that is not a usage error, and returns errInconclusive.
func inconclusive(c *cobra.Command, err error) error {
	c.PrintErrln("quoin-lab:", err)
	return errInconclusive
}

func command() *cobra.Command {
	root := &cobra.Command{
		Use:   "quoin-lab",
		Short: "Fault-injection tests for etcd-compatible servers and their clients",
		Long: `"exec" tests your application: it runs a command against a cluster, and injects the faults that
clients must handle. It needs no root.

"run" tests any server that accepts etcd's flags. It runs a cluster under load, injects faults, and
checks the history of client requests and responses for linearizability, durability, and correct
watches and leases. It needs Linux and root. Each run leaves a directory with its fault plan, the
history, the server logs, and HTML, JSON and JUnit reports.

` + exitCodesHelp,
		Example: `  quoin-lab exec --for 3m -- ./my-service               test an application
  quoin-lab list                                        list the scenarios
  quoin-lab run kill-leader --server ./etcd             run one scenario
  quoin-lab run --profile ci --server ./quoin --out lab run the CI profile
  quoin-lab replay DIR --server ./quoin                 repeat the faults and requests of a run
  quoin-lab run locks --server ./quoin --shrink         on failure, minimize the faults`,
		SilenceErrors: true, SilenceUsage: true,
	}
	root.AddCommand(controlCommands()...)
	root.AddCommand(execCommand(), listCommand(), damageCommand(), longevityCommand(), reportCommand(), versionCommand())
	root.AddCommand(linuxCommands()...)
	return root
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version of quoin-lab", Args: cobra.NoArgs,
		Run: func(c *cobra.Command, _ []string) {
			lab := binaries.Lab()
			fmt.Fprintf(c.OutOrStdout(), "quoin-lab version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\n",
				lab.Version, lab.Commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
		},
	}
}
