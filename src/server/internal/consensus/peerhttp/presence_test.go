package peerhttp

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"quoin.dev/server/internal/consensus/peer"
)

func TestPresence(t *testing.T) {
	serve := func(secure *tls.Config, code int, text string) string {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if code == 0 {
				panic(http.ErrAbortHandler)
			}
			http.Error(w, text, code)
		}))
		if s.TLS = secure; secure == nil {
			s.Start()
		} else {
			s.StartTLS()
		}
		t.Cleanup(s.Close)
		return s.URL
	}
	plain := serve(nil, http.StatusOK, "{}")
	client := Client{HTTP: &http.Client{Transport: peer.NewRoundTripper(peer.Config{DialTimeout: time.Minute})}}
	for name, c := range map[string]struct {
		url  string
		want Presence
	}{
		"running":           {plain, Responds},
		"starting":          {serve(nil, http.StatusServiceUnavailable, StartingText), Responds},
		"wrong CA":          {serve(new(tls.Config), http.StatusOK, "{}"), Responds},
		"TLS alert":         {serve(&tls.Config{MaxVersion: tls.VersionTLS11}, http.StatusOK, "{}"), Responds},
		"wrong scheme":      {strings.Replace(plain, "http", "https", 1), Responds},
		"closed connection": {serve(nil, 0, ""), Closed},
		"only a proxy":      {serve(nil, http.StatusBadGateway, ""), Silent},
		"no socket file":    {"unix://missing:1", Refused},
	} {
		if got := client.Presence(t.Context(), []string{c.url}, time.Minute); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
