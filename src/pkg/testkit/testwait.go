// Package testkit lets a test wait for a condition instead of sleeping, also in a testing/synctest bubble, and finds unused ports.
//
// It is public because the tests of all of quoin's modules share it.
package testkit

import (
	"testing"
	"time"
)

const (
	// timeout is generous, because only a failing test waits that long.
	timeout = time.Minute
	// The interval grows with the time waited, so that a short wait ends promptly and a long one uses little CPU.
	minInterval, maxInterval = time.Millisecond, 100 * time.Millisecond
)

// WaitFor polls condition until it returns true. After a minute it fails the test, with what as the description of the condition.
func WaitFor(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !poll(condition) {
		t.Fatalf("timed out after %s: %s", timeout, what)
	}
}

// WaitNoError is like For, but polls until check returns nil, and reports the last error.
func WaitNoError(t testing.TB, what string, check func() error) {
	t.Helper()
	var err error
	if !poll(func() bool { err = check(); return err == nil }) {
		t.Fatalf("timed out after %s: %s: %v", timeout, what, err)
	}
}

func poll(condition func() bool) bool {
	for start := time.Now(); !condition(); {
		waited := time.Since(start)
		if waited >= timeout {
			return false
		}
		time.Sleep(min(max(waited/20, minInterval), maxInterval))
	}
	return true
}
