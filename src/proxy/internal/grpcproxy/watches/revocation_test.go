package watches

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/kit"
)

func TestRevocationEndsOnlyTheFeedsOfThatUser(t *testing.T) {
	s := newSetup(t, nil, nil)
	create := &pb.WatchCreateRequest{Key: []byte("a")}
	// put waits for the first event of each recorder, whose feed is then established.
	put := func(ctx context.Context, recorders ...*recorder) {
		if _, err := s.kv.Put(ctx, &pb.PutRequest{Key: create.Key}); err != nil {
			t.Fatal(err)
		}
		for _, r := range recorders {
			r.until("event", func() bool { return len(r.events[0]) > 0 })
		}
	}
	anonymous := record(t, t.Context(), s.proxy)
	anonymous.watch(create)
	put(t.Context(), anonymous)
	users := kit.EnableAuth(t, s.member, map[string]string{"deleted": "a", "revoked": "a", "allowed": "a"})
	asRoot := users.As("root")
	deleted, revoked, allowed := record(t, users.As("deleted"), s.proxy), record(t, users.As("revoked"), s.proxy), record(t, users.As("allowed"), s.proxy)
	for _, r := range []*recorder{deleted, revoked, allowed} {
		r.watch(create)
	}
	put(asRoot, deleted, revoked, allowed)

	users.Delete("deleted")
	if _, err := pb.NewAuthClient(s.member).RoleDelete(asRoot, &pb.AuthRoleDeleteRequest{Role: "of-revoked"}); err != nil {
		t.Fatal(err)
	}
	put(asRoot)
	allowed.until("second event", func() bool { return len(allowed.events[0]) == 2 })
	revoked.until("cancellation", func() bool { return len(revoked.plain) == 2 && revoked.plain[1].Canceled })
	for _, r := range []*recorder{anonymous, deleted} {
		r.until("request to log in", func() bool { return status.Code(r.err) == codes.Unavailable })
	}
	for name, r := range map[string]*recorder{"anonymous": anonymous, "deleted": deleted, "revoked": revoked} {
		if len(r.events[0]) != 1 {
			t.Errorf("%s got %v", name, r.events[0])
		}
	}
}
