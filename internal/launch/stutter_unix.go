//go:build unix

package launch

import (
	"syscall"
	"time"
)

// Stutter pauses the process and lets it run in turn, for the given time each, until end is called. That leaves the process running, and
// fails if a signal could not be sent.
func (m *Member) Stutter(each time.Duration) (end func() error) {
	ended, result := make(chan struct{}), make(chan error, 1)
	go func() { result <- m.stutter(each, ended) }()
	return func() error {
		close(ended)
		return <-result
	}
}

func (m *Member) stutter(each time.Duration, ended <-chan struct{}) error {
	for {
		for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
			if err := m.Signal(signal); err != nil {
				return err
			}
			select {
			case <-time.After(each):
			case <-ended:
				return m.Signal(syscall.SIGCONT)
			}
		}
	}
}
