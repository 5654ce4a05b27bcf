package watches

import (
	"context"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/kit"
)

// TestNobodyHearsWhatIsForOthers has a watch that several would like to share.
func TestNobodyHearsWhatIsForOthers(t *testing.T) {
	s := newSetup(t, nil, nil)
	users := kit.EnableAuth(t, s.member, map[string]string{"alice": "a", "carol": "a", "bob": "b"})
	alice, carol := record(t, users.As("alice"), s.proxy), record(t, users.As("carol"), s.proxy)
	create := &pb.WatchCreateRequest{Key: []byte("a")}
	for _, r := range []*recorder{alice, carol} {
		r.watch(create)
	}
	for name, ctx := range map[string]context.Context{"bob": users.As("bob"), "nobody": t.Context()} {
		got, want := record(t, ctx, s.proxy).ask(create), record(t, ctx, s.member).ask(create)
		if !proto.Equal(got, want) || !got.Canceled {
			t.Errorf("%s was answered by %v, by the member %v", name, got, want)
		}
	}

	// Who may not watch any more hears so once the watch has to be resumed, and nobody else notices.
	root := users.As("root")
	put := func() {
		if _, err := s.kv.Put(root, &pb.PutRequest{Key: []byte("a")}); err != nil {
			t.Fatal(err)
		}
	}
	put()
	for _, r := range []*recorder{alice, carol} {
		r.until("event", func() bool { return len(r.events[0]) == 1 })
	}
	users.Delete("alice")
	s.streams.change(nil, cut)
	alice.until("end", func() bool { return alice.err != nil || len(alice.plain) == 2 })
	put()
	carol.until("event", func() bool { return len(carol.events[0]) == 2 })
	if len(alice.events[0]) != 1 {
		t.Errorf("a user that was deleted got %v", alice.events)
	}
}
