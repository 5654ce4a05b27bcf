package metrics

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// gzipLevel compresses metrics text in a third of the time of the default level.
const gzipLevel = 2

// bufferedResponse holds a handler's response until it is sent. It is pooled, since its buffers are large.
type bufferedResponse struct {
	to               http.ResponseWriter
	status           int
	body, compressed bytes.Buffer
	gzip             *gzip.Writer
}

var responsePool = sync.Pool{New: func() any {
	z, err := gzip.NewWriterLevel(nil, gzipLevel)
	if err != nil {
		panic(err) // the level is a constant
	}
	return &bufferedResponse{gzip: z}
}}

// buffered sends h's response in one write, because h writes only a few bytes at a time. It uses gzip if the client accepts it.
func buffered(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a := responsePool.Get().(*bufferedResponse)
		a.to, a.status = w, http.StatusOK
		defer func() {
			a.to = nil
			a.body.Reset()
			a.compressed.Reset()
			responsePool.Put(a)
		}()
		h.ServeHTTP(a, r)
		body := &a.body
		if a.status == http.StatusOK && acceptsGzip(r.Header) {
			body = &a.compressed
			a.gzip.Reset(body)
			_, _ = a.gzip.Write(a.body.Bytes()) // writes to a bytes.Buffer cannot fail
			_ = a.gzip.Close()
			w.Header().Set("Content-Encoding", "gzip")
		}
		w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
		w.WriteHeader(a.status)
		_, _ = w.Write(body.Bytes()) // an error means that the client has disconnected
	})
}

// Header implements http.ResponseWriter.
func (a *bufferedResponse) Header() http.Header { return a.to.Header() }

// WriteHeader implements http.ResponseWriter.
func (a *bufferedResponse) WriteHeader(status int) { a.status = status }

// Write implements http.ResponseWriter.
func (a *bufferedResponse) Write(p []byte) (int, error) { return a.body.Write(p) }

// acceptsGzip reports whether the Accept-Encoding header allows gzip.
func acceptsGzip(h http.Header) bool {
	for _, list := range h.Values("Accept-Encoding") {
		for coding := range strings.SplitSeq(list, ",") {
			name, weight, _ := strings.Cut(coding, ";")
			if name = strings.TrimSpace(name); strings.EqualFold(name, "gzip") || name == "*" {
				q, given := strings.CutPrefix(strings.TrimSpace(weight), "q=")
				return !given || strings.Trim(q, "0.") != ""
			}
		}
	}
	return false
}
