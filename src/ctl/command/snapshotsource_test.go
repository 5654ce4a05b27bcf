package command_test

import (
	"crypto/sha256"
	"path/filepath"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
)

func TestSnapshotFromSeveralEndpoints(t *testing.T) {
	database := strings.Repeat("x", 4096)
	sum := sha256.Sum256([]byte(database))
	member := func(cluster, id uint64, status *pb.StatusResponse) string {
		s := startServer(t)
		status.Header, status.RaftAppliedIndex = &pb.ResponseHeader{ClusterId: cluster, MemberId: id, Revision: 3}, id
		s.status, s.blobs = status, []string{database, string(sum[:])}
		return s.address
	}
	behind := member(1, 1, &pb.StatusResponse{Leader: 2})
	ahead := member(1, 2, &pb.StatusResponse{Leader: 2, Errors: []string{"memberID:1 alarm:NOSPACE"}})
	unfit := []string{
		"127.0.0.1:1", member(1, 3, &pb.StatusResponse{}), member(1, 4, &pb.StatusResponse{Leader: 2, IsLearner: true}),
		member(1, 5, &pb.StatusResponse{Leader: 2, Errors: []string{"memberID:5 alarm:CORRUPT"}}),
	}
	for want, endpoints := range map[string][]string{
		"Snapshot of member 2 ":                             append([]string{behind, ahead}, unfit...),
		"Error: no endpoint is known to be up to date":      unfit,
		"Error: the endpoints belong to different clusters": {ahead, member(2, 6, &pb.StatusResponse{Leader: 6})},
	} {
		r := runWith([]string{"ETCDCTL_ENDPOINTS=" + strings.Join(endpoints, ",")}, "", "snapshot", "save", filepath.Join(t.TempDir(), "x.db"))
		if !strings.HasPrefix(r.stderr, want) || (r.code != 0) != strings.HasPrefix(want, "Error") {
			t.Errorf("%+v, want %q", r, want)
		}
	}
}
