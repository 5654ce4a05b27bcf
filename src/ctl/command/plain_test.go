package command_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

// hostile would color a terminal, set its title, and add a line.
const hostile = "a\x1b[31m\x1b]0;title\a\u009b\r\nforged"

func TestTextFromOthersStaysText(t *testing.T) {
	s := startServer(t)
	s.members = []*pb.Member{
		{ID: 2, Name: hostile, PeerURLs: []string{"http://p" + hostile}, ClientURLs: []string{"http://" + s.address}},
		{ID: 3, Name: "down" + hostile, PeerURLs: []string{"http://127.0.0.1:1"}, IsLearner: true},
	}
	s.status = &pb.StatusResponse{Header: header, Version: hostile, StorageVersion: hostile, Leader: 2, Errors: []string{hostile}}
	s.alarms = []*pb.AlarmMember{{MemberID: 2, Alarm: pb.AlarmType_NOSPACE}}
	failing := startServer(t)
	failing.refusal = status.Error(codes.InvalidArgument, hostile)
	failing.rangeErr = failing.refusal

	for _, c := range []struct {
		server *server
		line   string
	}{
		{s, "status"}, {s, "status -w table"}, {s, "top --once"}, {s, "reclaim --dry-run"},
		{s, "member list"}, {s, "member list -w table"}, {s, "member replace 3 --dry-run"}, {s, "__complete member remove 2"},
		{s, "endpoint status"}, {s, "endpoint status -w table"}, {s, "endpoint status -w fields"},
		{s, "user get HOSTILE"}, {s, "user get HOSTILE --detail"}, {s, "user delete HOSTILE"}, {s, "role delete HOSTILE"},
		{failing, "put k v"}, {failing, "endpoint health"}, {failing, "endpoint health -w table"}, {failing, "endpoint health -w fields"},
	} {
		t.Run(c.line, func(t *testing.T) {
			args := strings.Fields(c.line)
			if i := slices.Index(args, "HOSTILE"); i >= 0 {
				args[i] = hostile
			}
			r := runWith([]string{"ETCDCTL_ENDPOINTS=" + c.server.address}, "", args...)
			out := r.stdout + r.stderr
			if !strings.Contains(out, "[31m") {
				t.Errorf("the text is not shown:\n%s", out)
			}
			forged := func(line string) bool { return strings.HasPrefix(strings.TrimLeft(line, " │"), "forged") }
			if strings.ContainsAny(out, "\x1b\a\r\u009b") || slices.ContainsFunc(strings.Split(out, "\n"), forged) {
				t.Errorf("got %q", out)
			}
		})
	}
}

func TestKeysAndValuesReachAPipeUnchanged(t *testing.T) {
	s := startServer(t)
	s.ranges = func(*pb.RangeRequest) (*pb.RangeResponse, error) {
		return &pb.RangeResponse{Header: header, Kvs: []*mvccpb.KeyValue{{Key: []byte(hostile), Value: []byte(hostile + "\xff")}}}, nil
	}
	if got, want := s.run("", "get", "k").stdout, hostile+"\n"+hostile+"\xff\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
