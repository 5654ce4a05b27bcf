package reads

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/kit"
)

type copiesSetup struct {
	t       *testing.T
	member  *grpc.ClientConn
	direct  pb.KVClient
	through pb.KVClient
	server  *KV
}

// newCopies returns a server that makes use of copies even for small ranges.
func newCopies(t *testing.T, o Options) *copiesSetup {
	t.Helper()
	s := &copiesSetup{t: t, member: kit.Connect(t, kit.StartMember(t, nil).ClientAddrs()[0])}
	s.direct = pb.NewKVClient(s.member)
	o.KV, o.Watch = s.direct, pb.NewWatchClient(s.member)
	s.server = New(o)
	s.server.copies.minLinearizableBytes = 0
	t.Cleanup(s.server.Close)
	s.through = pb.NewKVClient(kit.Serve(t, func(g *grpc.Server) { pb.RegisterKVServer(g, s.server) }))
	return s
}

// warm reads a range until there is a copy.
func (s *copiesSetup) warm(ctx context.Context, r *pb.RangeRequest) *rangeCopy {
	s.t.Helper()
	for end := time.Now().Add(kit.Patience); time.Now().Before(end); {
		if _, err := s.through.Range(ctx, r); err != nil {
			s.t.Fatal(err)
		}
		if c := s.copyOf(string(r.Key)); c != nil && c.current.Load() != nil {
			return c
		}
	}
	s.t.Fatalf("there is no copy of %v", r)
	return nil
}

func (s *copiesSetup) copyOf(key string) *rangeCopy {
	s.server.copies.mu.Lock()
	defer s.server.copies.mu.Unlock()
	for k, e := range s.server.copies.ranges {
		if k.key == key {
			return e.Value.(*trackedRange).copy
		}
	}
	return nil
}

func TestCopiesAnswerLikeAMember(t *testing.T) {
	s := newCopies(t, Options{MaxAge: time.Hour})
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	key := func() []byte { return fmt.Appendf(nil, "k%d", random.IntN(9)) }
	ranges := []*pb.RangeRequest{{Key: []byte("k3")}, {Key: []byte("k2"), RangeEnd: []byte("k7")}, {Key: []byte("k"), RangeEnd: []byte{0}}}
	for _, r := range ranges {
		s.warm(t.Context(), r)
	}
	clients := []pb.KVClient{s.through, s.direct}
	for range 300 {
		by := random.IntN(2)
		var err error
		if random.IntN(4) == 0 {
			_, err = clients[by].DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: key(), RangeEnd: key()})
		} else {
			_, err = clients[by].Put(t.Context(), &pb.PutRequest{Key: key(), Value: key()})
		}
		if err != nil {
			t.Fatal(err)
		}
		r := proto.Clone(ranges[random.IntN(len(ranges))]).(*pb.RangeRequest)
		r.Limit = int64(random.IntN(4))
		r.Serializable = by == 0 && random.IntN(2) == 0 // which sees what has passed through the proxy
		got, err := s.through.Range(t.Context(), r)
		want, wantErr := s.direct.Range(t.Context(), r)
		if !proto.Equal(got, want) || err != nil || wantErr != nil {
			t.Fatalf("%v\ngot  %v, error %v\nwant %v, error %v", r, got, err, want, wantErr)
		}
	}
	for _, r := range ranges {
		if s.copyOf(string(r.Key)) == nil {
			t.Errorf("the copy of %v has ended", r)
		}
	}
}

// TestSerializableReadsHaveABoundedAge is etcd#14665 and etcd#14478: writes that went another way were never seen.
func TestSerializableReadsHaveABoundedAge(t *testing.T) {
	s := newCopies(t, Options{MaxAge: 50 * time.Millisecond})
	r := &pb.RangeRequest{Key: []byte("k"), Serializable: true}
	s.warm(t.Context(), r)
	for range 20 {
		put, err := s.direct.Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		if err != nil {
			t.Fatal(err)
		}
		written := time.Now()
		for seen := false; !seen; {
			asked := time.Now()
			got, err := s.through.Range(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			if seen = got.Header.Revision >= put.Header.Revision; !seen && asked.Sub(written) > 50*time.Millisecond {
				t.Fatalf("a read %v after a write does not see it", asked.Sub(written))
			}
		}
	}
}

// TestCopiesAreForThoseWhoMayRead is etcd#22065: the cache answered those who may not read, or have no credentials.
func TestCopiesAreForThoseWhoMayRead(t *testing.T) {
	s := newCopies(t, Options{MaxAge: 50 * time.Millisecond})
	if _, err := s.direct.Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: []byte("secret")}); err != nil {
		t.Fatal(err)
	}
	r := &pb.RangeRequest{Key: []byte("a"), Serializable: true}
	s.warm(t.Context(), r)
	users := kit.EnableAuth(t, s.member, map[string]string{"alice": "a", "bob": "b"})
	enabled := time.Now()
	alice, bob := users.As("alice"), users.As("bob")
	for asked := enabled; ; asked = time.Now() { // who has no name has lost the permission
		if _, err := s.through.Range(t.Context(), r); err != nil {
			break
		}
		if asked.Sub(enabled) > 50*time.Millisecond {
			t.Fatalf("the copy still answered %v after the permission had ended", asked.Sub(enabled))
		}
	}
	for range 2 * copyAfter {
		for ctx, want := range map[context.Context]codes.Code{alice: codes.OK, bob: codes.PermissionDenied, t.Context(): codes.InvalidArgument} {
			for _, serializable := range []bool{true, false} {
				r := &pb.RangeRequest{Key: []byte("a"), Serializable: serializable}
				got, err := s.through.Range(ctx, r)
				if status.Code(err) != want || (len(got.GetKvs()) == 1) != (want == codes.OK) {
					t.Fatalf("got %v, error %v, want %v", got, err, want)
				}
			}
		}
	}
}

func TestCopiesHaveABoundedSize(t *testing.T) {
	const most = 10_000
	s := newCopies(t, Options{CopyBytes: most})
	for i := range 10 {
		key := fmt.Sprintf("k%d", i)
		if _, err := s.direct.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: []byte(strings.Repeat("v", 3000))}); err != nil {
			t.Fatal(err)
		}
		s.warm(t.Context(), &pb.RangeRequest{Key: []byte(key)})
		if s.server.copies.mu.Lock(); s.server.copies.bytes > most {
			t.Errorf("copies have %d bytes", s.server.copies.bytes)
		}
		s.server.copies.mu.Unlock()
	}
	var left []string
	for i := range 10 {
		if key := fmt.Sprintf("k%d", i); s.copyOf(key) != nil {
			left = append(left, key)
		}
	}
	if !slices.Equal(left, []string{"k7", "k8", "k9"}) {
		t.Errorf("there are copies of %v, want the last three", left)
	}
	for range 10 * copyAfter { // one that never fits is not loaded again and again
		if r, err := s.through.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}); err != nil || len(r.Kvs) != 10 {
			t.Fatalf("got %v, error %v", r, err)
		}
	}
}
