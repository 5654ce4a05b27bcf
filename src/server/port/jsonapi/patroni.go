package jsonapi

import (
	"net/http"
	"strings"
)

func fromPatroni(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "Patroni/") }

// RedirectPatroni closes Patroni's connections while refusal returns an error. Patroni tries another member only if a connection fails
// or times out; after an error response it would ask this one again until it loses its leader key.
func RedirectPatroni(next http.Handler, refusal func() error, redirected func()) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A Patroni with one configured host learns of the others from the member list.
		if refusal() != nil && fromPatroni(r) && !strings.HasSuffix(r.URL.Path, "/cluster/member/list") {
			redirected()
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
}
