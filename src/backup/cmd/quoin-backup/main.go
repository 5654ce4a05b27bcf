// Command quoin-backup backs up a cluster to an object store or a directory, verifies the backups and restores them.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"quoin.dev/backup/command"
)

func main() {
	// A crash ends with SIGABRT. Go's default is exit code 2, which means invalid settings and keeps systemd from restarting the service.
	debug.SetTraceback("crash")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(command.Run(ctx, command.Process{Args: os.Args[1:], Getenv: os.Getenv, Stdout: os.Stdout, Stderr: os.Stderr}))
}
