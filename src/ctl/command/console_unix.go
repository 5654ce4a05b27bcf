//go:build unix

package command

import (
	"os/signal"
	"syscall"
)

// ignoreBackgroundReads makes reading the terminal fail in a background job. By default it stops the process.
func ignoreBackgroundReads() { signal.Ignore(syscall.SIGTTIN) }
