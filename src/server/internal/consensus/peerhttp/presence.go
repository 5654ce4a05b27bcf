package peerhttp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"quoin.dev/server/internal/base"
)

// Presence is what a request reveals about the process at a URL. A larger value is more reason to assume that there is one.
type Presence int

// The presences.
const (
	// Refused means that nothing listens there.
	Refused Presence = iota
	// Silent is a timeout, a missing route or DNS record, or a proxy's error. The machine may be off, or behind a firewall.
	Silent
	// Closed means that the connection was accepted, and closed without a response. A member does that to a wrong scheme or
	// certificate, and so does a TCP proxy whose member is down.
	Closed
	// Responds means that a process has responded, if only with a TLS error.
	Responds
)

// wsaeConnRefused is ECONNREFUSED on Windows.
const wsaeConnRefused = syscall.Errno(10061)

// Presence probes the peer or client URLs of a quoin or etcd member, and returns the largest result.
func (c Client) Presence(ctx context.Context, urls []string, timeout time.Duration) Presence {
	found := make([]Presence, len(urls))
	var probing sync.WaitGroup
	for i, url := range urls {
		probing.Go(func() {
			ctx, cancel := base.AfterLookup(ctx, timeout)
			defer cancel()
			found[i] = presenceOf(c.JSON(ctx, Request{URL: url, Path: "/version"}, new(any)))
		})
	}
	probing.Wait()
	return slices.Max(append(found, Refused))
}

func presenceOf(err error) Presence {
	op, _ := errors.AsType[*net.OpError](err)
	status, _ := errors.AsType[unhandled](err)
	_, isRequest := errors.AsType[*url.Error](err)
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT), runtime.GOOS == "windows" && errors.Is(err, wsaeConnRefused):
		return Refused
	case errors.Is(err, context.DeadlineExceeded), op != nil && (op.Op == "dial" || op.Timeout()), max(int(status), Code(err)) >= http.StatusBadGateway:
		return Silent
	case !isRequest, badCertificate, notTLS, op != nil && op.Op == "remote error":
		return Responds
	}
	return Closed
}
