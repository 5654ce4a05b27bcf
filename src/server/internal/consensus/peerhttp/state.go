package peerhttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/membership"
)

// statePath serves apply.Digest. A release that computes it differently must use another path.
const statePath = "/quoin/state"

// stateWait is how long a member that is behind waits for the requested index.
const stateWait = time.Second

// serveState returns the checksums of everything but the keys at a raft index, for the corruption check of another member.
func (s *Server) serveState(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("cluster") != membership.FormatID(s.ClusterID) {
		http.Error(w, "cluster ID mismatch", http.StatusPreconditionFailed)
		return
	}
	index, err := strconv.ParseUint(r.FormValue("index"), 10, 64)
	if err != nil {
		http.Error(w, "the parameter index must be a raft index", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), stateWait)
	defer cancel()
	switch state, err := s.State(ctx, index); {
	case errors.Is(err, errs.ErrStateForgotten):
		http.Error(w, err.Error(), http.StatusGone)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		writeJSON(w, state)
	}
}

// State returns the checksums of everything but the keys at a raft index, from the member at a peer URL. Its errors include
// errs.ErrNoState and errs.ErrStateForgotten.
func (c Client) State(ctx context.Context, url string, clusterID, index uint64) (state apply.Digest, err error) {
	path := fmt.Sprintf("%s?cluster=%s&index=%d", statePath, membership.FormatID(clusterID), index)
	switch err = c.JSON(ctx, Request{URL: url, Path: path}, &state); {
	case errors.Is(err, ErrUnsupported):
		err = errs.ErrNoState
	case Code(err) == http.StatusGone:
		err = errs.ErrStateForgotten
	}
	return state, err
}
