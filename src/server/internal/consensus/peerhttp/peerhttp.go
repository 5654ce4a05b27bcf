// Package peerhttp is the client and the server of the HTTP calls between members, other than raft traffic.
//
// Each file holds both sides of one call, so that its wire format is in one place. The formats are etcd's, except below /quoin.
package peerhttp

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/membership"
)

// smallBodyBytes bounds a request, and a response that has a fixed number of fields.
const smallBodyBytes = 64 << 10

// LineagePath is where members exchange the reports of package fence. etcd does not serve it.
const LineagePath = "/quoin/lineage"

// StartingText is the body of status 503 on the peer port of a member that is still opening its data.
const StartingText = "this member is starting"

// Server serves the peer port.
type Server struct {
	ClusterID      uint64
	RequestTimeout time.Duration
	Raft           http.Handler
	// Lineage serves LineagePath. Process is the value of membership.ProcessHeader.
	Lineage http.Handler
	Process string
	// HoldsVersion is --hold-cluster-version.
	HoldsVersion bool

	Cluster               func() *membership.Cluster
	Versions              func() Versions
	HashKV, RunningHashKV func(revision int64) (mvcc.HashKV, error)
	// State waits until a raft index is applied, and returns the state at it.
	State func(ctx context.Context, index uint64) (apply.Digest, error)
	// Downgrading reports linearizably whether a downgrade is enabled.
	Downgrading func(context.Context) (bool, error)
	// Space returns the state of this member's database file.
	Space func() SpaceReport
	// AuthorizePromotion checks the credentials of a forwarded promotion: a token, or else the user of a client certificate. nil allows all.
	AuthorizePromotion func(ctx context.Context, token, user string) error

	// These fail unless this member leads. They do not forward.
	Promote    func(ctx context.Context, id uint64) ([]membership.Member, error)
	Renew      func(context.Context, lease.ID) (ttl int64, err error)
	TimeToLive func(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error)
}

// Handler routes all paths of the peer port.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/raft", s.Raft)
	mux.Handle("/raft/", s.Raft)
	mux.HandleFunc("/members", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(membership.ProcessHeader) != "" {
			w.Header().Set(membership.ProcessHeader, s.Process)
		}
		membership.Handler(s.Cluster(), s.ClusterID).ServeHTTP(w, r)
	})
	mux.Handle(http.MethodPost+" "+LineagePath, s.Lineage)
	mux.HandleFunc(hashPath, s.serveHashKV)
	mux.HandleFunc(http.MethodGet+" "+statePath, s.serveState)
	mux.HandleFunc(http.MethodGet+" "+spacePath, s.serveSpace)
	mux.HandleFunc(promotePath, s.servePromote)
	mux.HandleFunc("/version", s.ServeVersion)
	mux.HandleFunc("/downgrade/enabled", s.serveDowngradeEnabled)
	s.handleLeases(mux)
	return mux
}

// allow reports whether a request has the given method, and rejects it otherwise.
func allow(w http.ResponseWriter, r *http.Request, method string) bool {
	if r.Method != method {
		w.Header().Set("Allow", method)
		http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
	}
	return r.Method == method
}

func writeJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
}
