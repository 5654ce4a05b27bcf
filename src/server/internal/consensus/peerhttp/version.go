package peerhttp

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"quoin.dev/storage/state/membership"
)

// Versions is the body of GET /version.
type Versions struct {
	Server  string `json:"etcdserver"`
	Cluster string `json:"etcdcluster"`
	Storage string `json:"storage"`
}

// holdHeader marks the response to /version of a member with --hold-cluster-version.
const holdHeader = "X-Quoin-Hold-Version"

// VersionReport is a member's response to /version.
type VersionReport struct {
	Versions
	Holds bool
}

// Version returns the report of the member with these peer URLs. It is zero if none responds.
func (c Client) Version(ctx context.Context, urls ...string) VersionReport {
	report, _ := AnyURL(ctx, urls, func(ctx context.Context, url string) (r VersionReport, _ error) {
		response, err := c.Open(ctx, Request{URL: url, Path: "/version"})
		if err != nil {
			return r, err
		}
		r.Holds = response.Header.Get(holdHeader) != ""
		if err = decode(response, &r.Versions); err == nil {
			_, err = membership.ParseMinor(r.Server)
		}
		return r, err
	})
	return report
}

// ServeVersion serves GET /version.
func (s *Server) ServeVersion(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet) {
		return
	}
	if s.HoldsVersion {
		w.Header().Set(holdHeader, "true")
	}
	writeJSON(w, s.Versions())
}

// serveDowngradeEnabled tells a member of an older version whether it may join.
func (s *Server) serveDowngradeEnabled(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet) {
		return
	}
	w.Header().Set(membership.ClusterIDHeader, membership.FormatID(s.ClusterID))
	ctx, cancel := context.WithTimeout(r.Context(), s.RequestTimeout)
	defer cancel()
	enabled, err := s.Downgrading(ctx)
	if err != nil {
		http.Error(w, "failed linearized read", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	_, _ = io.WriteString(w, strconv.FormatBool(enabled))
}
