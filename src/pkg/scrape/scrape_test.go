package scrape

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// get starts a request, and returns once it has ended or waits.
func get[W http.ResponseWriter](ctx context.Context, h http.Handler, w W) W {
	go h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
	synctest.Wait()
	return w
}

func TestPageIsServedUnchanged(t *testing.T) {
	h := InTurn(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		w.WriteHeader(http.StatusTeapot)
		_, _ = io.WriteString(w, "page")
	}))
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusTeapot || w.Header().Get("Content-Encoding") != "gzip" || w.Body.String() != "page" {
		t.Errorf("got status %d, headers %v, body %q", w.Code, w.Header(), w.Body)
	}
}

func TestRequestsWaitForTheirTurnUpToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		finish := make(chan struct{})
		h := InTurn(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			begun.Add(1)
			<-finish
			_, _ = io.WriteString(w, "page")
		}))
		var accepted []*httptest.ResponseRecorder
		for range maxRequests {
			accepted = append(accepted, get(t.Context(), h, httptest.NewRecorder()))
		}
		if begun.Load() != maxBuilding {
			t.Errorf("%d pages are built at once", begun.Load())
		}
		if w := get(t.Context(), h, httptest.NewRecorder()); w.Code != http.StatusServiceUnavailable {
			t.Errorf("the request beyond the limit has status %d", w.Code)
		}
		close(finish)
		synctest.Wait()
		for i, w := range append(accepted, get(t.Context(), h, httptest.NewRecorder())) {
			if w.Body.String() != "page" {
				t.Fatalf("request %d got %q", i, w.Body)
			}
		}
	})
}

// unread is the writer of a client that never reads.
type unread struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (u *unread) SetWriteDeadline(deadline time.Time) error {
	u.deadline = deadline
	return nil
}

func (u *unread) Write([]byte) (int, error) {
	if u.deadline.IsZero() {
		select {}
	}
	time.Sleep(time.Until(u.deadline))
	return 0, os.ErrDeadlineExceeded
}

func TestClientsThatDoNotReadDelayOthersOnlyIfTheyAreMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := InTurn(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") }))
		for range maxPages - 1 {
			get(t.Context(), h, &unread{ResponseRecorder: httptest.NewRecorder()})
		}
		if w := get(t.Context(), h, httptest.NewRecorder()); w.Body.String() != "page" {
			t.Errorf("with a free slot, a reader got %q", w.Body)
		}
		get(t.Context(), h, &unread{ResponseRecorder: httptest.NewRecorder()})
		began, w := time.Now(), httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
		if waited := time.Since(began); waited != sendTimeout || w.Body.String() != "page" {
			t.Errorf("without a free slot, a reader got %q after %v, want the page after %v", w.Body, waited, sendTimeout)
		}
	})
}
