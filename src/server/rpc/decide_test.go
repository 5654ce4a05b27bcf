package rpc

import (
	"context"
	"fmt"
	"strings"
	"testing"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/api/v3lockpb"

	"quoin.dev/server/internal/base/transcript"
	"quoin.dev/server/internal/request/redirect"
)

var sampleCalls = []struct {
	name, method string
	request      any
}{
	{"put", pb.KV_Put_FullMethodName, new(pb.PutRequest)},
	{"writing-txn", pb.KV_Txn_FullMethodName, txn(op(new(pb.PutRequest)))},
	{"get", pb.KV_Range_FullMethodName, new(pb.RangeRequest)},
	{"reading-txn", pb.KV_Txn_FullMethodName, txn(op(new(pb.RangeRequest)))},
	{"serializable-get", pb.KV_Range_FullMethodName, &pb.RangeRequest{Serializable: true}},
	{"serializable-txn", pb.KV_Txn_FullMethodName, txn(op(&pb.RangeRequest{Serializable: true}))},
	{"unread-list", pb.KV_RangeStream_FullMethodName, nil},
	{"watch", pb.Watch_Watch_FullMethodName, nil},
	{"renewal", pb.Lease_LeaseKeepAlive_FullMethodName, nil},
	{"lock", v3lockpb.Lock_Lock_FullMethodName, new(v3lockpb.LockRequest)},
	{"login", pb.Auth_Authenticate_FullMethodName, new(pb.AuthenticateRequest)},
	{"promote", pb.Cluster_MemberPromote_FullMethodName, new(pb.MemberPromoteRequest)},
	{"members", pb.Cluster_MemberList_FullMethodName, new(pb.MemberListRequest)},
	{"status", pb.Maintenance_Status_FullMethodName, new(pb.StatusRequest)},
	{"snapshot", pb.Maintenance_Snapshot_FullMethodName, nil},
	{"hash", pb.Maintenance_HashKV_FullMethodName, new(pb.HashKVRequest)},
	{"top", usagepb.Usage_Top_FullMethodName, new(usagepb.TopRequest)},
	{"health", healthpb.Health_Check_FullMethodName, new(healthpb.HealthCheckRequest)},
}

// TestDecisions takes words that describe a member and a client, and lists the calls by their decision.
func TestDecisions(t *testing.T) {
	transcript.Run(t, "testdata/decisions", func(t *testing.T, input string) string {
		var s redirect.State
		var stays bool
		md := metadata.MD{}
		words := map[string]func(){
			"no-redirects": func() { s.NoRedirects = true }, "learner": func() { s.Learner = true }, "closed": func() { s.Closed = true },
			"starting": func() { s.Starting = true }, "leaderless": func() { s.Leaderless = true },
			"electing": func() { s.Leaderless, s.Electing = true, true }, "stays": func() { stays = true }, "other": func() {},
			"etcd":           func() { md.Set(rpctypes.MetadataClientAPIVersionKey, "3.7") },
			"quoin":          func() { md.Set(rpctypes.MetadataRedirectKey, "true") },
			"staying-quoin":  func() { md.Set("user-agent", rpctypes.UserAgent) },
			"plain-failover": func() { s.PlainFailover = true },
			"require-leader": func() { md.Set(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader) },
		}
		for reason := range redirect.Reasons {
			words["verdict="+reason.String()] = func() { s.Verdict = reason }
		}
		for _, word := range strings.Fields(input) {
			if words[word] == nil {
				t.Fatalf("unknown word %q", word)
			}
			words[word]()
		}
		return listDecisions(metadata.NewIncomingContext(t.Context(), md), s, stays)
	})
}

func listDecisions(ctx context.Context, s redirect.State, stays bool) string {
	var order []redirect.Decision
	calls := map[redirect.Decision][]string{}
	for _, c := range sampleCalls {
		r := classify(ctx, c.method, c.request)
		r.Stays = stays
		d := redirect.Decide(r, s)
		if calls[d] == nil {
			order = append(order, d)
		}
		calls[d] = append(calls[d], c.name)
	}
	var out strings.Builder
	for _, d := range order {
		label := [...]string{"serve", "wait", "redirect " + d.Reason.String(), "refuse learner", "refuse no leader", "refuse unavailable"}[d.Action]
		if d.Backoff {
			label += ", delayed"
		}
		fmt.Fprintf(&out, "%s: %s\n", label, strings.Join(calls[d], " "))
	}
	return out.String()
}
