package peerhttp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"quoin.dev/server/corrupt"
	"quoin.dev/server/membership"
)

// statePath serves corrupt.State. A release that computes it differently must use another path.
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
	case errors.Is(err, corrupt.ErrStateForgotten):
		http.Error(w, err.Error(), http.StatusGone)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		writeJSON(w, state)
	}
}

// State returns the checksums of everything but the keys at a raft index, from the member at a peer URL. Its errors include
// corrupt.ErrNoState and corrupt.ErrStateForgotten.
func (c Client) State(ctx context.Context, url string, clusterID, index uint64) (state corrupt.State, err error) {
	response, err := c.get(ctx, url, fmt.Sprintf("%s?cluster=%s&index=%d", statePath, membership.FormatID(clusterID), index))
	if err != nil {
		return state, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, smallBodyBytes))
	if err != nil {
		return state, err
	}
	switch response.StatusCode {
	case http.StatusOK:
		if err := json.Unmarshal(body, &state); err != nil {
			return state, fmt.Errorf("member: cannot decode the state from %s: %w", url, err)
		}
		return state, nil
	case http.StatusNotFound, http.StatusForbidden, http.StatusMethodNotAllowed: // also from a proxy that passes only etcd's paths
		return state, corrupt.ErrNoState
	case http.StatusGone:
		return state, corrupt.ErrStateForgotten
	}
	return state, fmt.Errorf("member: %s returned %s: %s", url, response.Status, bytes.TrimSpace(body))
}
