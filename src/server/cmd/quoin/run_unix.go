//go:build !windows

package main

import (
	"fmt"
	"os"
	"syscall"
)

// forwardToProxy replaces this process, so that signals and the service manager find the proxy. It returns only if that fails.
func forwardToProxy(path string, args []string) (int, error) {
	return 0, fmt.Errorf("run %s: %w", path, syscall.Exec(path, append([]string{path}, args...), os.Environ()))
}
