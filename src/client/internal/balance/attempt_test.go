package balance

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Reasons that need more than the loopback interface to come about.
func TestReasonsOfTheNetwork(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	for want, err := range map[string]error{
		"unknown host: lookup db.example: no such host": dial(&net.DNSError{Err: "no such host", Name: "db.example", IsNotFound: true}),
		"DNS lookup failed: lookup db: i/o timeout":     dial(&net.DNSError{Err: "i/o timeout", Name: "db", IsTimeout: true}),

		"no route to host": dial(os.NewSyscallError("connect", syscall.EHOSTUNREACH)),
		"i/o timeout":      dial(os.ErrDeadlineExceeded),
		"tired":            errors.New("tired"),
	} {
		a := Attempt{Endpoint: Endpoint{Network: "tcp", Address: "db:1"}, Err: fmt.Errorf("as gRPC wraps it: %w", err)}
		if got := a.Reason(); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
	if got := (Attempt{Since: time.Now().Add(-time.Minute)}).Reason(); !strings.HasPrefix(got, "no response for 1m") {
		t.Errorf("a connection that is being made: %q", got)
	}
}
