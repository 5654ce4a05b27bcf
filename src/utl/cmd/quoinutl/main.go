// Command quoinutl operates on the storage files of stopped members.
package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/mattn/go-isatty"

	"quoin.dev/utl/command"
)

func main() {
	p := command.Process{Name: programName(os.Args[0]), Args: os.Args[1:], Stdout: os.Stdout, Stderr: os.Stderr}
	if isatty.IsTerminal(os.Stdin.Fd()) {
		p.Terminal = os.Stdin
	}
	os.Exit(command.Run(context.Background(), p))
}

// programName is quoinutl, or etcdutl when the program is installed under that name.
func programName(path string) string {
	if strings.TrimSuffix(filepath.Base(path), ".exe") == "etcdutl" {
		return "etcdutl"
	}
	return "quoinutl"
}
