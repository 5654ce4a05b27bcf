package command

import (
	"io"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
)

// atMost returns the first n arguments, and warns about the rest. It does not print them: they may be part of a secret value.
func atMost(n int, args []string, stderr io.Writer) []string {
	if len(args) <= n {
		return args
	}
	cli.PrintWarning(stderr, "using only the first %d of %d arguments; quote an argument that contains spaces", n, len(args))
	return args[:n]
}

// noArgs is cli.NoArgs with the exit code of etcdctl.
func noArgs(cmd *cobra.Command, args []string) error {
	if err := cli.NoArgs(cmd, args); err != nil {
		return cli.Exit(cli.BadArguments, err)
	}
	return nil
}
