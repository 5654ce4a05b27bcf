// Package stopsignal catches SIGINT and SIGTERM from the start of the process. Importing it is what catches them.
//
// Initializing a program's packages takes milliseconds, and much longer on a busy node. Until then, the runtime would die from the
// signal, or exit with code 2 as PID 1. Go initializes a package once its imports are, in the order of their paths. So this one must
// import little, and then precedes all that use the network.
package stopsignal

import (
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

var (
	signals = make(chan os.Signal, 2) // the second one cuts a shutdown short
	taken   = make(chan struct{})
)

func init() {
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		select {
		case <-signals:
			os.Exit(exitCode(os.Args))
		case <-taken:
		}
	}()
}

// exitCode is 0, except for a check of the configuration, which has not passed.
func exitCode(args []string) int {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(strings.TrimLeft(arg, "-"), "check-config") }) {
		return 1
	}
	return 0
}

// Take returns the signals from now on. Until then, a signal exits the process, which has nothing to shut down. Call it once.
func Take() <-chan os.Signal {
	taken <- struct{}{}
	return signals
}
