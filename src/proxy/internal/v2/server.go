// Package v2 serves the HTTP API of etcd 2 on the keys of a v3 cluster.
//
// A request passes the origin and host checks (guard.go), gets its user's client (users.go), and is routed by path. keys.go
// serves the store, and the other files serve the cluster-level endpoints. A server holds no state but connections, so a cluster
// can have any number of servers, and each can stop at any time.
package v2

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
	"quoin.dev/proxy/internal/upstream"
	"quoin.dev/server/rpc/overload"
	"quoin.dev/storage/v2layout"
)

// Config configures a Server. Cluster is required.
type Config struct {
	// Cluster configures the connection to the cluster. It has no credentials, because each request brings its own.
	Cluster client.Config
	// User and Password are the server's own credentials, with which it deletes the contents of expired directories. They are
	// needed only if authentication is on.
	User, Password string
	// Prefix is the v3 key prefix of the store, v2layout.DefaultPrefix by default.
	Prefix string

	// Advertise lists the client URLs of this server and its replicas. The default is the URL that the client used.
	Advertise []string
	// Origins lists the allowed CORS origins. Hosts lists the allowed host names, in addition to IP addresses. See
	// webguard.Options.
	Origins, Hosts []string

	// RequestTimeout bounds each request, except while it waits for events or a recursive read receives data. 0 = 5 s.
	RequestTimeout time.Duration
	// WaitTimeout ends a wait with an empty response, after which clients retry. 0 = never.
	WaitTimeout time.Duration
	// MaxRequestBytes bounds the body of a request. 0 = 1.5 MiB.
	MaxRequestBytes int64
	// MaxWaits bounds how many clients wait at a time. 0 = 10,000.
	MaxWaits int

	// Guard bounds the memory of requests. Its owner runs it. nil sets no bound.
	Guard *overload.Guard

	Logger *zap.Logger
}

// headerTimeout bounds reading the headers of a request.
const headerTimeout = 10 * time.Second

// Server is the HTTP API of etcd 2.
type Server struct {
	Config
	layout  v2layout.Layout
	users   *users
	http    *http.Server
	waits   chan struct{} // semaphore with one element per waiting client
	stats   stats
	started time.Time
	cluster atomic.Uint64 // the id of the cluster, 0 until it is known

	ctx  context.Context // canceling it ends waits and background work
	stop context.CancelFunc
	work sync.WaitGroup
}

// New returns a server, which must be closed. It fails if a setting is invalid.
func New(c Config) (*Server, error) {
	c.RequestTimeout = cmp.Or(c.RequestTimeout, 5*time.Second)
	c.MaxRequestBytes = cmp.Or(c.MaxRequestBytes, 3<<19)
	c.MaxWaits = cmp.Or(c.MaxWaits, 10_000)
	c.Prefix = cmp.Or(c.Prefix, v2layout.DefaultPrefix)
	c.Cluster.DialTimeout = cmp.Or(c.Cluster.DialTimeout, c.RequestTimeout)
	c.Logger = cmp.Or(c.Logger, zap.NewNop())
	if c.Cluster.Logger == nil { // do not warn about requests that the cluster rejects
		c.Cluster.Logger = c.Logger.WithOptions(zap.IncreaseLevel(zap.ErrorLevel))
	}
	layout, err := v2layout.At(c.Prefix)
	if err != nil {
		return nil, err
	}
	if c.Guard != nil {
		if err := upstream.ConfigureClient(&c.Cluster, c.Guard.LimitBytes(), c.Guard.WindowBytes()); err != nil {
			return nil, err
		}
	}
	s := &Server{Config: c, layout: layout, users: newUsers(c.Cluster, layout), waits: make(chan struct{}, c.MaxWaits), started: time.Now()}
	handler, err := s.guarded(s.admitted(s.routes()))
	if err != nil {
		return nil, err
	}
	anonymous, err := s.users.acquire(context.Background(), credentials{}) // validates the settings without connecting
	if err != nil {
		return nil, err
	}
	s.users.release(anonymous)
	s.ctx, s.stop = context.WithCancel(context.Background())
	errorLog, _ := zap.NewStdLogAt(c.Logger, zap.DebugLevel) // for connection errors; fails only for an unknown level
	s.http = &http.Server{Handler: handler, ReadHeaderTimeout: headerTimeout, IdleTimeout: 5 * time.Minute, ErrorLog: errorLog}
	if c.Guard != nil {
		c.Guard.Account(s.http)
	}
	s.work.Go(s.sweep)
	return s, nil
}

// Serve answers the requests of a listener until Close.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.http.Handler.ServeHTTP(w, r) }

// Close shuts the server down. Waiting clients get an empty response, as they do from etcd. Other requests run to completion.
func (s *Server) Close() error {
	s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.RequestTimeout)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.http.Close())
	}
	s.work.Wait()
	s.users.close()
	return err
}

// sweep deletes the contents of expired directories.
func (s *Server) sweep() {
	for s.ctx.Err() == nil {
		a, err := s.users.acquire(s.ctx, credentials{s.User, s.Password})
		if err == nil {
			a.store.Sweep(s.ctx, s.Logger)
			s.users.release(a)
			return
		}
		s.Logger.Warn("failed to log in to clean up expired directories; retrying", zap.String("user", s.User), zap.Error(err))
		_ = sleep.For(s.ctx, 10*time.Second)
	}
}

// routes returns the API's router. It never redirects to a cleaned path, because a client would repeat a PUT as a GET.
func (s *Server) routes() http.Handler {
	exact := map[string]http.HandlerFunc{
		"/v2/keys":        s.keys,
		"/v2/machines":    s.machines,
		"/v2/stats/self":  s.statsSelf,
		"/v2/stats/store": s.statsStore,
		"/version":        s.version,
		"/health":         s.health,
	}
	below := map[string]http.HandlerFunc{
		"keys":    s.keys,
		"members": s.members,
		"auth":    s.auth,
	}
	exact["/v2/members"], exact["/v2/stats/leader"] = s.members, s.statsLeader
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := exact[r.URL.Path]
		if rest, ok := strings.CutPrefix(r.URL.Path, "/v2/"); ok && h == nil {
			if name, _, deeper := strings.Cut(rest, "/"); deeper {
				h = below[name]
			}
		}
		s.extendWriteDeadline(w)
		if h == nil {
			http.NotFound(w, r)
			return
		}
		s.setCluster(w.Header(), s.cluster.Load())
		h(w, r)
	})
}

// allow reports whether the request uses one of the methods, and responds with 405 if not.
func allow(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) {
		return true
	}
	w.Header().Set("Allow", strings.Join(methods, ","))
	http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
	return false
}
