// Package stopsignal turns the first SIGINT or SIGTERM into a graceful shutdown, and lets the second one end the process.
package stopsignal

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// notified marks a context that already ends with the first signal.
type notified struct{}

// Notify returns a context that ends with the first signal, and a function that stops catching signals. One channel receives both
// signals, also in nested calls, so the second one counts however soon it follows.
func Notify(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithValue(parent, notified{}, true))
	if parent.Value(notified{}) != nil {
		return ctx, cancel
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		cancel()
		if second, ok := <-signals; ok {
			signal.Stop(signals)
			raise(second)
		}
	}()
	return ctx, sync.OnceFunc(func() {
		signal.Stop(signals)
		close(signals)
		cancel()
	})
}

// raise sends a signal to this process. On Windows, which cannot do that, it exits.
func raise(s os.Signal) {
	if self, err := os.FindProcess(os.Getpid()); err != nil || self.Signal(s) != nil {
		os.Exit(1)
	}
}
