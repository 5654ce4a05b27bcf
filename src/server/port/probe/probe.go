// Package probe serves a member's liveness, readiness and health endpoints, which respond in bounded time even if it hangs.
package probe

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
)

// checkTimeout bounds one check. Operators' probes time out after 2 s or more.
const checkTimeout = 1500 * time.Millisecond

// errTimeout is the error of a check that exceeds checkTimeout. Its text matches a request timeout.
var errTimeout = errors.New("etcdserver: request timed out")

// Member is the member being probed. Any method may hang, but that must not block the others.
type Member interface {
	// ReadLocal returns nil if this member can serve a serializable read.
	ReadLocal(ctx context.Context) error
	// ReadLatest returns nil once this member has applied everything that was committed before the call.
	ReadLatest(ctx context.Context) error
	// Alarms returns the active alarms.
	Alarms() []*pb.AlarmMember
	HasLeader() bool
	IsLearner() bool
	// Health returns the reasons why clients should use another member.
	Health() (reasons []error, changed <-chan struct{})
	// Trusted returns an error if this member's data has diverged from its peers'.
	Trusted() error
}

// Observer receives every result, for metrics.
type Observer interface {
	// Health records one /health response.
	Health(good bool)
	// Check records one check of "livez" or "readyz".
	Check(of, name string, good bool)
}

// Register adds /health, /livez and /readyz to a server. If m has a method ElectionTimeout() time.Duration, the timeout of the
// linearizable read grows with its result. If it has a method QuorumStalled() bool, /health fails while that returns true.
func Register(mux *http.ServeMux, m Member, o Observer) {
	c := newChecks(m)
	c.observer = o
	mux.HandleFunc("/health", onlyGet(c.serveHealth))
	for path, list := range map[string][]*check{"/livez": c.live, "/readyz": c.ready} {
		mux.HandleFunc(path, onlyGet(func(w http.ResponseWriter, r *http.Request) {
			c.serve(w, r, path, without(list, r.URL.Query()["exclude"]))
		}))
		for _, one := range list {
			if !one.quiet {
				mux.HandleFunc(path+"/"+one.name, onlyGet(func(w http.ResponseWriter, r *http.Request) { c.serve(w, r, path, []*check{one}) }))
			}
		}
	}
}

// without returns list without the excluded checks. It ignores unknown names.
func without(list []*check, excluded []string) []*check {
	return slices.DeleteFunc(slices.Clone(list), func(c *check) bool { return slices.Contains(excluded, c.name) })
}

func onlyGet(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.Header().Set("Allow", http.MethodGet)
			http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		next(w, r)
	}
}

// serve responds with one line per check if the request is verbose or a check fails, and with "ok" otherwise.
func (c *checks) serve(w http.ResponseWriter, r *http.Request, path string, list []*check) {
	results := runAll(r.Context(), list)
	var body strings.Builder
	failed := false
	for i, one := range list {
		c.observer.Check(path[1:], one.name, results[i] == nil)
		switch {
		case results[i] != nil:
			failed = true
			body.WriteString("[-]" + one.name + " failed: " + results[i].Error() + "\n")
		case !one.quiet:
			body.WriteString("[+]" + one.name + " ok\n")
		}
	}
	if failed {
		http.Error(w, body.String(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !r.URL.Query().Has("verbose") {
		body.Reset()
	}
	body.WriteString("ok\n")
	_, _ = w.Write([]byte(body.String()))
}
