package objstore

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// cutWriter breaks the connection after some bytes of the body.
type cutWriter struct {
	http.ResponseWriter
	leftBytes int
	sent      *atomic.Int64
}

func (w *cutWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.leftBytes)])
	w.sent.Add(int64(n))
	if w.leftBytes -= n; n < len(p) {
		w.ResponseWriter.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestDownloadResumes(t *testing.T) {
	const cutBytes = 1000
	data := make([]byte, 2*resumeAttempts*cutBytes) // progress resets the count of attempts
	rand.Read(data)
	eachBucket(t, func(t *testing.T, g target) {
		for _, store := range []string{"with ranges", "without ranges", "with an outage", "with another object"} {
			var requests, sent atomic.Int64
			g.fake.setIntercept(func(w http.ResponseWriter, r *http.Request) bool {
				n, content, limit := requests.Add(1), data, cutBytes
				if azure := r.Header.Get("X-Ms-Range"); azure != "" {
					r.Header.Set("Range", azure)
				}
				switch {
				case store == "without ranges":
					r.Header.Del("Range")
					limit *= int(n * n)
				case store == "with an outage" && 1 < n && n <= 1+2*attempts:
					w.Header().Set("Retry-After-Ms", "1")
					return refuse(w, http.StatusServiceUnavailable, "SlowDown")
				case store == "with another object" && n > 1:
					content = data[1:]
				}
				http.ServeContent(&cutWriter{w, limit, &sent}, r, "", time.Now(), bytes.NewReader(content))
				return true
			})
			var got bytes.Buffer
			switch err := get(t, g.open(t, ""), "a", &got); {
			case store == "with another object":
				wantError(t, err, nil)
			case err != nil || !bytes.Equal(got.Bytes(), data):
				t.Errorf("a store %s: got %d of %d bytes: %v", store, got.Len(), len(data), err)
			case !strings.Contains(store, "without") && sent.Load() > int64(len(data)):
				t.Errorf("a store %s has sent %d bytes for %d", store, sent.Load(), len(data))
			}
		}
	})
}
