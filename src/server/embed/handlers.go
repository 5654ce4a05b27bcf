package embed

import (
	"fmt"
	"net/http"
	"strings"
)

// overlay routes a request to the mux whose matching pattern has the longer path, and to user in a tie. So a program can replace
// /health, but its handler for / hides nothing.
func overlay(user, own *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := own.Handler(r); len(pattern) > len(matchedPrefix(user, r)) {
			own.ServeHTTP(w, r)
		} else {
			user.ServeHTTP(w, r)
		}
	})
}

// matchedPrefix returns the path of the pattern that serves r, up to its first wildcard. It is empty if there is none.
func matchedPrefix(mux *http.ServeMux, r *http.Request) string {
	_, pattern := mux.Handler(r)
	path := pattern[max(0, strings.IndexByte(pattern, '/')):] // skip the optional method and host
	path, _, _ = strings.Cut(path, "{")
	if !strings.HasPrefix(r.URL.Path, path) {
		return "" // mux would only redirect
	}
	return path
}

// newUserMux combines the embedding program's handlers. It fails if a pattern is invalid.
func newUserMux(handlers map[string]http.Handler) (*http.ServeMux, error) {
	mux := http.NewServeMux()
	for pattern, handler := range handlers {
		if err := handle(mux, pattern, handler); err != nil {
			return nil, err
		}
	}
	return mux, nil
}

// handle turns an http.ServeMux panic into an error. Patterns may be external input, and must not crash the embedding program.
func handle(mux *http.ServeMux, pattern string, handler http.Handler) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("embed: handler for %q: %v", pattern, reason)
		}
	}()
	mux.Handle(pattern, handler)
	return nil
}
