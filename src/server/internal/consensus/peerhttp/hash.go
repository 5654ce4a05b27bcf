package peerhttp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"quoin.dev/server/errs"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/membership"
)

const hashPath = "/members/hashkv"

// runningParameter allows a member to respond without reading its database. etcd and older releases ignore it.
const runningParameter = "running"

type hashResponse struct {
	Header struct {
		Revision int64 `json:"revision"`
	} `json:"header"`
	Hash            uint32 `json:"hash"`
	CompactRevision int64  `json:"compact_revision"`
	HashRevision    int64  `json:"hash_revision"`
}

// serveHashKV returns the hash of the keys at a revision, for the corruption check of another member.
func (s *Server) serveHashKV(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet) {
		return
	}
	if theirs := r.Header.Get(membership.ClusterIDHeader); theirs != "" && theirs != membership.FormatID(s.ClusterID) {
		http.Error(w, "cluster ID mismatch", http.StatusPreconditionFailed)
		return
	}
	var request struct {
		Revision int64 `json:"revision"`
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, smallBodyBytes))
	if err == nil {
		err = json.Unmarshal(body, &request)
	}
	if err != nil {
		http.Error(w, "error unmarshalling request", http.StatusBadRequest)
		return
	}
	hash := s.HashKV
	if r.URL.Query().Has(runningParameter) {
		hash = s.RunningHashKV
	}
	h, err := hash(request.Revision)
	switch {
	case errors.Is(err, errs.ErrStopped):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	case errors.Is(err, mvcc.ErrCompacted), errors.Is(err, mvcc.ErrFutureRevision):
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set(membership.ClusterIDHeader, membership.FormatID(s.ClusterID))
	reply := hashResponse{Hash: h.Hash, CompactRevision: h.CompactRevision, HashRevision: h.HashRevision}
	reply.Header.Revision = h.Revision
	writeJSON(w, reply)
}

// HashKV returns the hash of the keys at a revision from the member at a peer URL.
func (c Client) HashKV(ctx context.Context, url string, clusterID uint64, revision int64, running bool) (h mvcc.HashKV, err error) {
	r := Request{URL: url, Path: hashPath, Header: http.Header{}, Body: fmt.Appendf(nil, `{"revision":%d}`, revision)}
	if running {
		r.Path += "?" + runningParameter
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(membership.ClusterIDHeader, membership.FormatID(clusterID))
	var reply hashResponse
	if err := c.JSON(ctx, r, &reply); err != nil {
		return h, fmt.Errorf("member: get the hash from %s: %w", url, err)
	}
	return mvcc.HashKV{Hash: reply.Hash, CompactRevision: reply.CompactRevision, HashRevision: reply.HashRevision, Revision: reply.Header.Revision}, nil
}
