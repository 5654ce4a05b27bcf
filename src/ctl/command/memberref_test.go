package command_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/command"
)

func TestMembersByName(t *testing.T) {
	members := []*pb.Member{
		{ID: 0x11, Name: "node1"}, {ID: 0x22, Name: "db2"}, {ID: 0x33, Name: "11"}, {ID: 0x44, Name: "twin"}, {ID: 0x55, Name: "twin"}, {ID: 0x66},
	}
	known := func(id uint64) bool {
		return slices.ContainsFunc(members, func(m *pb.Member) bool { return m.ID == id })
	}
	s := startServer(t, grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, serve grpc.UnaryHandler) (any, error) {
		if r, ok := req.(interface{ GetID() uint64 }); ok && !known(r.GetID()) {
			return nil, rpctypes.ErrGRPCMemberNotFound
		}
		if r, ok := req.(*pb.MoveLeaderRequest); ok && !known(r.TargetID) {
			return nil, rpctypes.ErrGRPCBadLeaderTransferee
		}
		return serve(ctx, req)
	}))
	s.members = members
	// "member r" and "member re" stood for remove before there was replace.
	for _, line := range []string{"member remove", "member r", "member re", "member promote", "member update --peer-urls=http://a:1", "move-leader"} {
		for _, c := range []struct {
			arg, want string
			code      int
		}{
			{"node1", " 11", 0},
			{"db2", " 22", 0}, // also a valid ID
			{"11", " 11", 0},  // an ID keeps its meaning
			{"66", " 66", 0},
			{"twin", `2 members are named "twin"`, 128},
			{"nod1", "the members are node1, db2, 11, twin, twin, 66 (unstarted", 128},
			{"", "no member has the name or ID", 128},
			{"77", "Error: etcdserver: ", 1},
		} {
			if r := s.run("", append(strings.Fields(line), c.arg)...); r.code != c.code || !strings.Contains(r.stdout+r.stderr, c.want) {
				t.Errorf("%s %q: %+v", line, c.arg, r)
			}
		}
	}
	for line, want := range map[string]string{
		"member remove zz": `Error: bad member ID arg (strconv.ParseUint: parsing "zz": invalid syntax), expecting ID in Hex` + "\n",
		"member update zz": `Error: bad member ID arg (strconv.ParseUint: parsing "zz": invalid syntax), expecting ID in Hex` + "\n",
		"move-leader zz":   `Error: strconv.ParseUint: parsing "zz": invalid syntax` + "\n",
	} {
		r := runProcess(command.Process{Name: "etcdctl", Stdin: strings.NewReader(""), Args: append(strings.Fields(line), "--endpoints", s.address)})
		if r.code != 128 || r.stderr != want {
			t.Errorf("etcdctl %s: %+v", line, r)
		}
	}
}

// Mistakes are reported before any member is contacted.
func TestArgumentsOfCommandsWithAPlan(t *testing.T) {
	s := startServer(t)
	for line, want := range map[string]string{
		"reclaim now":                                      "takes no arguments",
		"reclaim --keep-revisions=-1":                      "must not be negative",
		"reclaim -w json":                                  "json not supported",
		"member replace":                                   "name or ID of one member",
		"member replace a http://b:1":                      "--peer-urls",
		"member replace a --peer-urls=10.0.0.4":            "--peer-urls: URL",
		"member replace a --client-urls=http://0.0.0.0:80": "is a listen address",
		"member replace a --name=b=c":                      "--name must not",
		"debug bundle --cpu-profile=2m":                    "between 0 and 1m",
		"debug bundle .":                                   "not a regular file",
	} {
		if r := s.run("", strings.Fields(line)...); r.code == 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("%s: %+v", line, r)
		}
	}
	checkAsked(t, s)
}
