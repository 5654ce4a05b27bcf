package jsonapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRedirectPatroni(t *testing.T) {
	const patroni = "Patroni/3.0.2 Python/3.11.2 Linux"
	repairing := errors.New("repairing")
	for _, tc := range []struct {
		name, agent, path string
		refusal           error
		redirect          bool
	}{
		{"healthy member", patroni, "/v3/kv/txn", nil, false},
		{"member that serves no keys", patroni, "/v3/kv/txn", repairing, true},
		{"member list", patroni, "/v3/cluster/member/list", repairing, false},
		{"member list of the beta API", patroni, "/v3beta/cluster/member/list", repairing, false},
		{"other client", "curl/8.0", "/v3/kv/txn", repairing, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var served, counted bool
			next := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served = true })
			r := httptest.NewRequest(http.MethodPost, tc.path, nil)
			r.Header.Set("User-Agent", tc.agent)
			defer func() {
				aborted := recover() == http.ErrAbortHandler
				if aborted != tc.redirect || counted != tc.redirect || served == tc.redirect {
					t.Errorf("aborted %v, counted %v, served %v; want redirect = %v", aborted, counted, served, tc.redirect)
				}
			}()
			RedirectPatroni(next, func() error { return tc.refusal }, func() { counted = true }).ServeHTTP(httptest.NewRecorder(), r)
		})
	}
}
