// Package slowsync delays each fsync and fdatasync of a program by a random time, as network storage does. It uses seccomp notifications,
// which need Linux 5.19 but no privileges, and leave all other I/O as it is.
package slowsync

import (
	"errors"
	"os"
	"time"
)

// Command is the first argument with which this program must call Main.
const Command = "internal-slow-sync"

// Wrapper returns a command that executes its arguments. Their delays have an exponential distribution with the given mean.
func Wrapper(mean time.Duration) ([]string, error) {
	self, err := os.Executable()
	return []string{self, Command, mean.String()}, err
}

// Main takes the arguments after Command.
func Main(args []string) error {
	if len(args) == 0 {
		return errors.New("the mean delay is missing")
	}
	mean, err := time.ParseDuration(args[0])
	if err != nil {
		return err
	}
	return run(mean, args[1:])
}
