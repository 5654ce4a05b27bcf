// Package scrape bounds the memory of pages that are generated for each request, such as /metrics.
package scrape

import (
	"bytes"
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// maxBuilding pages are built at a time. One of /metrics takes about 2 MB for that, including its compressor.
	maxBuilding = 2
	// maxPages are being built or sent. A finished one of /metrics has less than 300 kB.
	maxPages = 32
	// maxRequests are in progress, including those that wait. One HTTP/2 connection can send any number.
	maxRequests = 2048
	// sendTimeout is how long a client may take to read its page. It is Prometheus's default timeout.
	sendTimeout = 10 * time.Second
)

// InTurn returns a handler that makes the requests for a page wait for each other. A client that does not read blocks no building.
// Beyond 2,048 requests, it responds with status 503.
func InTurn(page http.Handler) http.Handler {
	return &queue{page: page, building: make(slots, maxBuilding), pages: make(slots, maxPages)}
}

type queue struct {
	page            http.Handler
	building, pages slots
	requests        atomic.Int32
}

// ServeHTTP implements http.Handler.
func (q *queue) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer q.requests.Add(-1)
	if q.requests.Add(1) > maxRequests || !q.pages.take(r.Context()) {
		refuse(w)
		return
	}
	defer q.pages.free()
	page := &recording{header: w.Header(), status: http.StatusOK}
	if !q.build(page, r) {
		refuse(w)
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout)) // only a test's writer lacks deadlines
	w.WriteHeader(page.status)
	_, _ = page.WriteTo(w) // the client is gone if it fails
}

// build returns false if the request ends before its turn.
func (q *queue) build(page *recording, r *http.Request) bool {
	if !q.building.take(r.Context()) {
		return false
	}
	defer q.building.free()
	q.page.ServeHTTP(page, r)
	return true
}

func refuse(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, "too many requests for this page are waiting; try again later", http.StatusServiceUnavailable)
}

// slots is a semaphore that serves its waiters in order.
type slots chan struct{}

// take returns false if ctx is done first.
func (s slots) take(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		return true
	default:
	}
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s slots) free() { <-s }

// recording is an http.ResponseWriter that keeps the status and the body.
type recording struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (r *recording) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *recording) WriteHeader(status int) { r.status = status }
