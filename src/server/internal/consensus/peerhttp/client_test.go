package peerhttp

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/membership"
)

// running serves the member list as etcd does, or as quoin does if it has a process. Other requests go to rest.
func running(process string, rest http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/members" {
			rest(w, r)
			return
		}
		w.Header().Set(membership.ClusterIDHeader, "9")
		w.Header().Set(membership.ProcessHeader, process)
		writeJSON(w, []membership.Member{{ID: 1}})
	}
}

func proxyPage(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, "<html>a proxy</html>")
	}
}

func rejects(status int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, status) }
}

func TestWhoResponded(t *testing.T) {
	var calls atomic.Int32
	comesUp := func(w http.ResponseWriter, r *http.Request) {
		if calls.Add(1) == 1 {
			proxyPage(503)(w, r)
		} else {
			writeJSON(w, 1)
		}
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		want    OmegaMatcher
	}{
		"etcd":                          {running("", http.NotFound), MatchError(ErrUnsupported)},
		"a proxy blocks the route":      {running("1/1", rejects(403, "no")), MatchError(ErrUnsupported)},
		"a proxy has no backend for it": {running("1/1", proxyPage(503)), MatchError(ErrUnsupported)},
		"a proxy shows its home page":   {running("1/1", proxyPage(200)), MatchError(ErrUnsupported)},
		"a proxy times out":             {running("1/1", proxyPage(504)), Equal(unhandled(504))},
		"a proxy without its member":    {proxyPage(503), Equal(unhandled(503))},
		"an ingress without its member": {http.NotFound, Equal(unhandled(404))},
		"the member comes up":           {running("1/1", comesUp), Succeed()},
		"the member is starting":        {rejects(503, StartingText), MatchError(ErrStarting)},
		"the member rejects":            {running("1/1", rejects(409, "no")), Equal(&Rejection{409, "no"})},
	} {
		server := httptest.NewServer(c.handler)
		err := Client{HTTP: server.Client()}.JSON(t.Context(), Request{URL: server.URL, Path: spacePath}, new(int))
		server.Close()
		NewWithT(t).Expect(err).To(c.want, name)
	}
}

// A client gives up a lease that is not found.
func TestOnlyTheLeaderReportsALeaseAsMissing(t *testing.T) {
	for text, want := range map[string]OmegaMatcher{
		"lease not found": MatchError(lease.ErrNotFound), "404 page not found": MatchError(ContainSubstring("404")),
	} {
		server := httptest.NewServer(rejects(http.StatusNotFound, text))
		_, err := Client{HTTP: server.Client()}.Renew(t.Context(), server.URL, 1)
		server.Close()
		NewWithT(t).Expect(err).To(want)
	}
}

func TestVersionIgnoresAURLThatHangs(t *testing.T) {
	t.Parallel()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, Versions{Server: "3.6.0"}) }))
	defer up.Close()
	version := Client{HTTP: up.Client()}.Version(t.Context(), silent.URL, up.URL)
	NewWithT(t).Expect(version.Server).To(Equal("3.6.0"))
}
