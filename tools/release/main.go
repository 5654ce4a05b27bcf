// Command release builds, verifies and publishes quoin's releases.
//
//	go run ./tools/release build --platforms all --out dist
//	go run ./tools/release verify dist
//	go run ./tools/release modules --help
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := rootCommand().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "release",
		Short:         "Build, verify and publish quoin's releases",
		Long:          "Build, verify and publish quoin's releases.\n\nRun it at the top of the repository. The files in release/ define what a release contains.",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(buildCommand(), commandCommand(), manpagesCommand(), verifyCommand(), compareCommand(), identicalCommand(), modulesCommand(),
		noticesCommand(), smokeCommand(), pushImageCommand(), pushChartCommand(), publishCommand())
	root.CompletionOptions.DisableDefaultCmd = true
	return root
}

// printer writes progress lines to the output of a command.
func printer(cmd *cobra.Command) func(string) {
	return func(line string) { fmt.Fprintln(cmd.OutOrStdout(), line) }
}
