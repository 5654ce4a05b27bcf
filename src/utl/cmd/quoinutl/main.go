// Command quoinutl operates on the storage files of stopped members.
package main

import (
	"context"
	"os"

	"github.com/mattn/go-isatty"

	"quoin.dev/pkg/cli"
	"quoin.dev/utl/command"
)

func main() {
	p := command.Process{Name: cli.Name(os.Args[0], "quoinutl", "etcdutl"), Args: os.Args[1:], Stdout: os.Stdout, Stderr: os.Stderr}
	if isatty.IsTerminal(os.Stdin.Fd()) {
		p.Terminal = os.Stdin
	}
	os.Exit(command.Run(context.Background(), p))
}
