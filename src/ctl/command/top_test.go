package command_test

import (
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
)

// startUsageServer starts an overloaded member that is close to its quota. If refusal is not nil, its Usage service returns that.
func startUsageServer(t *testing.T, refusal error) *server {
	var space usagepb.SpaceBuilder
	space.Add([]byte("/big"), 1e5, 279e5, 280)
	cost := &usagepb.Cost{Requests: 50, SentBytes: 1e9}
	responses := map[string]proto.Message{
		usagepb.Usage_Space_FullMethodName: space.Response(),
		usagepb.Usage_Top_FullMethodName: &usagepb.TopResponse{
			WindowSeconds: 10, Total: cost, Memory: &usagepb.Memory{Overloaded: true},
			Clients: []*usagepb.Consumer{{Client: &usagepb.Client{Address: "192.0.2.7", User: "ci"}, Cost: cost}},
		},
	}
	s := startServer(t, grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		if responses[method] == nil {
			return status.Error(codes.Unimplemented, method)
		}
		if refusal != nil {
			return refusal
		}
		return stream.SendMsg(responses[method])
	}))
	s.members = []*pb.Member{{ID: 2, Name: "m2", ClientURLs: []string{s.address}}}
	s.status = &pb.StatusResponse{Header: header, Leader: 2, DbSize: 31e6, DbSizeInUse: 30e6, DbSizeQuota: 32e6}
	return s
}

func checkContains(t *testing.T, r result, code int, want ...string) {
	t.Helper()
	for _, text := range want {
		if r.code != code || !strings.Contains(r.stdout+r.stderr, text) {
			t.Errorf("want exit code %d and %q, got %+v", code, text, r)
		}
	}
}

func TestTopNeedsNoQuorum(t *testing.T) {
	s := startUsageServer(t, nil)
	s.leaderless = true
	checkContains(t, s.run("", "top"), 0, "overloaded", "192.0.2.7", "100 MB", "/big")
	checkContains(t, s.run("", "top", "-w", "yaml"), 0, "user: ci")
	var report struct {
		Clients []struct {
			Address  string
			Requests float64 `json:"requests_per_second"`
		}
		Space *struct{}
	}
	r := s.run("", "top", "cl", "-w", "json", "--member=m2")
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil || len(report.Clients) != 1 || report.Clients[0].Requests != 5 || report.Space != nil {
		t.Errorf("%v: %+v", err, r)
	}
}

func TestTopErrors(t *testing.T) {
	s := startUsageServer(t, rpctypes.ErrGRPCPermissionDenied)
	checkContains(t, s.run("", "top"), 1, "top requires the root role: etcdserver: permission denied")
	checkContains(t, s.run("", "top", "--member=m9"), 1, `no member "m9"; its members are ["m2"]`)
	checkContains(t, s.run("", "top", "-w", "fields"), 4, "fields not supported")
	for _, args := range []string{"pods", "keys space", "--sort=cpu", "--window=1h", "--window=0s", "--limit=101", "--interval=0s"} {
		checkContains(t, s.run("", strings.Fields("top "+args)...), 128, "Error: ")
	}
}

func TestTopScansEtcdOnlyOnRequest(t *testing.T) {
	s := startUsageServer(t, status.Error(codes.Unimplemented, "unknown service"))
	checkContains(t, s.run("", "top"), 1, "Clients and keys are unknown for m2", "--scan") // this member has no /metrics either
	for _, request := range s.asked() {
		if _, isRange := request.(*pb.RangeRequest); isRange {
			t.Error("top read keys without --scan")
		}
	}
	checkContains(t, s.run("", "top", "space", "--scan"), 0, "without history", "\nk ")
}

func TestStatusNamesTheTopConsumers(t *testing.T) {
	checkContains(t, startUsageServer(t, nil).run("", "status"), 1,
		"m2 is overloaded", "The top consumer is 192.0.2.7 (user ci)", "The top consumer of space on m2 is key /big, with 28 MB")
	if r := startUsageServer(t, rpctypes.ErrGRPCPermissionDenied).run("", "status"); r.code != 1 || strings.Contains(r.stdout+r.stderr, "consumer") {
		t.Errorf("without the root role: %+v", r)
	}
}

func TestTopLeavesTheAbbreviationOfTxn(t *testing.T) {
	checkContains(t, runWith(nil, "", "t", "--help"), 0, " txn ")
}
