package objstore

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

func TestRefusals(t *testing.T) {
	eachBucket(t, func(t *testing.T, g target) {
		allFail := func(s Store, want error) {
			wantError(t, put(t, s, "a"), want)
			wantError(t, get(t, s, "a", io.Discard), want)
			wantError(t, s.List(t.Context(), "d/", func(Object) {}), want)
			wantError(t, s.Delete(t.Context(), "a"), want)
		}
		allFail(g.open(t, "-missing"), ErrNoBucket)
		for code, want := range map[string]error{"AccessDenied": ErrDenied, "QuotaExceeded": ErrFull} {
			g.fake.setIntercept(func(w http.ResponseWriter, _ *http.Request) bool { return refuse(w, http.StatusForbidden, code) })
			allFail(g.open(t, ""), want)
		}
		// A proxy without a route does not know whether the object exists.
		g.fake.setIntercept(func(w http.ResponseWriter, r *http.Request) bool { http.NotFound(w, r); return true })
		allFail(g.open(t, ""), nil)
	})
}

func TestRefusedPartEndsUpload(t *testing.T) {
	eachBucket(t, func(t *testing.T, g target) {
		var parts atomic.Int32
		g.fake.setIntercept(func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPut && parts.Add(1) == 2 && refuse(w, http.StatusInsufficientStorage, "XMinioStorageFull")
		})
		s := g.open(t, "")
		wantError(t, s.Put(t.Context(), "d/a", endless), ErrFull)
		wantList(t, s, "d/", nil)
		if uploads, _ := g.fake.counts(); uploads != 0 {
			t.Error("the upload was not aborted")
		}
	})
}

func TestRetriesAreBounded(t *testing.T) {
	eachBucket(t, func(t *testing.T, g target) {
		var requests atomic.Int32
		g.fake.setIntercept(func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Retry-After-Ms", "1")
			return requests.Add(1) < 2*attempts && refuse(w, http.StatusServiceUnavailable, "SlowDown")
		})
		s := g.open(t, "")
		wantError(t, put(t, s, "d/a"), nil)
		check(t, put(t, s, "d/b"))
		wantList(t, s, "d/", map[string]int64{"d/b": 4})
		g.fake.Close()
		wantError(t, put(t, s, "d/c"), nil)
	})
}

func TestBrokenDownloadFails(t *testing.T) {
	eachBucket(t, func(t *testing.T, g target) {
		s := g.open(t, "")
		check(t, put(t, s, "a"))
		for rest, complete := range map[string]bool{"Content-Length: 4\r\n\r\nda": false, "\r\nda": false, "\r\ndata": true} {
			g.fake.setIntercept(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method == http.MethodGet {
					conn, _, _ := w.(http.Hijacker).Hijack()
					fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nLast-Modified: %s\r\n%s", http.TimeFormat, rest)
					conn.Close()
				}
				return r.Method == http.MethodGet
			})
			if err := get(t, s, "a", io.Discard); complete {
				check(t, err)
			} else {
				wantError(t, err, nil)
			}
		}
	})
}

func TestStalledConnectionFails(t *testing.T) {
	defer func(d time.Duration) { stallTimeout = d }(stallTimeout)
	stallTimeout = 30 * time.Millisecond
	eachBucket(t, func(t *testing.T, g target) {
		g.fake.setIntercept(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodGet {
				w.Header().Set("Last-Modified", http.TimeFormat)
				w.Header().Set("Content-Length", "4")
				w.(http.Flusher).Flush()
			}
			<-t.Context().Done()
			return true
		})
		s := g.open(t, "")
		wantError(t, put(t, s, "a"), nil)
		wantError(t, get(t, s, "a", io.Discard), nil)
	})
}
