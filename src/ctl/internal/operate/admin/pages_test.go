package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"quoin.dev/client"
	"quoin.dev/pkg/input"
)

func TestPageLimit(t *testing.T) {
	const largestBytes = 64 << 20
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(make([]byte, largestBytes+len(r.URL.RawQuery))) // the client reports a failure
	}))
	defer server.Close()
	c := New(client.Config{}, time.Minute)
	var m Member
	m.Endpoint = server.URL
	if page, err := c.Page(t.Context(), m, "/"); err != nil || len(page) != largestBytes {
		t.Errorf("got %d bytes, %v", len(page), err)
	}
	if _, err := c.Page(t.Context(), m, "/?x"); !input.IsTooLarge(err) {
		t.Errorf("one more byte: %v", err)
	}
}
