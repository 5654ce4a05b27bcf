package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
)

// forwardToProxy waits for the proxy, since Windows cannot replace a process. Ctrl+C reaches both, and the proxy decides when to end.
func forwardToProxy(path string, args []string) (int, error) {
	signal.Ignore(os.Interrupt)
	cmd := exec.Command(path, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode(), nil
	}
	if err != nil {
		return 0, fmt.Errorf("run %s: %w", path, err)
	}
	return 0, nil
}
