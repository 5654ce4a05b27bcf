package peerhttp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"quoin.dev/server/membership"
)

// spacePath serves a SpaceReport.
const spacePath = "/quoin/space"

// ErrNoSpaceReport means that a member is running, but is etcd or an older quoin.
var ErrNoSpaceReport = errors.New("the member does not report its database size")

// SpaceReport is what members tell each other about their database files.
type SpaceReport struct {
	SizeBytes  int64 `json:"size_bytes"`
	InUseBytes int64 `json:"in_use_bytes"`
	QuotaBytes int64 `json:"quota_bytes"` // 0 = none
	// HasCapacity means that the member is far enough below its quota for a NOSPACE alarm to be cleared.
	HasCapacity bool `json:"has_capacity"`
	// Defragmenting is set while the member defragments, or is about to.
	Defragmenting bool `json:"defragmenting"`
	// Ticket is the member's place among those that wait to defragment, or 0 if it does not wait.
	Ticket uint64 `json:"ticket"`
}

func (s *Server) serveSpace(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("cluster") != membership.FormatID(s.ClusterID) {
		http.Error(w, "cluster ID mismatch", http.StatusPreconditionFailed)
		return
	}
	writeJSON(w, s.Space())
}

// Space returns the report of the member at a peer URL. Its errors include ErrNoSpaceReport.
func (c Client) Space(ctx context.Context, url string, clusterID uint64) (report SpaceReport, err error) {
	response, err := c.get(ctx, url, spacePath+"?cluster="+membership.FormatID(clusterID))
	if err != nil {
		return report, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, smallBodyBytes))
	if err != nil {
		return report, err
	}
	switch response.StatusCode {
	case http.StatusOK:
		if err := json.Unmarshal(body, &report); err != nil {
			return SpaceReport{}, fmt.Errorf("member: cannot decode the database size from %s: %w", url, err)
		}
		return report, nil
	case http.StatusNotFound, http.StatusForbidden, http.StatusMethodNotAllowed: // also from a proxy that passes only etcd's paths
		return report, ErrNoSpaceReport
	}
	return report, fmt.Errorf("member: %s returned %s", url, response.Status)
}
