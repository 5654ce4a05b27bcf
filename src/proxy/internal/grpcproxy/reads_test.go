package grpcproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/proxy/internal/kit"
)

type setup struct {
	member  *grpc.ClientConn
	direct  pb.KVClient
	through pb.KVClient
	proxy   *Proxy
}

func newSetup(t testing.TB, change func(*Options)) *setup {
	t.Helper()
	address := kit.StartMember(t, nil).ClientAddrs()[0]
	s := &setup{member: kit.Connect(t, address)}
	s.proxy, _ = start(t, address.String(), change)
	s.direct, s.through = pb.NewKVClient(s.member), pb.NewKVClient(kit.Connect(t, s.proxy.Addr()))
	return s
}

// questions returns the number of Range requests that have reached the cluster.
func (s *setup) questions(t *testing.T) (n int64) {
	_, metrics := get(t, "http://"+s.proxy.Addr().String()+"/proxy/metrics")
	_, value, _ := strings.Cut(metrics, "\netcd_grpc_proxy_cache_misses_total ")
	if _, err := fmt.Sscan(value, &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// TestAnswersLikeAMember sends random requests through the proxy and to the member. Whoever reads next has the same answer.
func TestAnswersLikeAMember(t *testing.T) {
	s := newSetup(t, nil)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	g := generator{rand.New(rand.NewPCG(seed, 0))}
	clients := []pb.KVClient{s.through, s.direct}
	for range 300 {
		// Writes go either way (etcd#14665, etcd#14478: the proxy went on with what it had read before).
		if g.IntN(2) == 0 {
			if _, err := clients[g.IntN(2)].Txn(t.Context(), g.txn()); err != nil && status.Code(err) != codes.InvalidArgument {
				t.Fatal(err)
			}
		}
		r := g.read()
		got, err := s.through.Range(t.Context(), r)
		want, wantErr := s.direct.Range(t.Context(), r)
		if !proto.Equal(got, want) || status.Convert(err).String() != status.Convert(wantErr).String() {
			t.Fatalf("%v\ngot  %v, error %v\nwant %v, error %v", r, got, err, want, wantErr)
		}
		parts, err := stream(t, s.through, r)
		wantParts, wantErr := stream(t, s.direct, r)
		if parts != wantParts || status.Convert(err).String() != status.Convert(wantErr).String() {
			t.Fatalf("stream of %v\ngot  %v, error %v\nwant %v, error %v", r, parts, err, wantParts, wantErr)
		}
	}
	for _, c := range clients {
		if _, err := c.Compact(t.Context(), &pb.CompactionRequest{Revision: 1 << 40}); status.Code(err) != codes.OutOfRange {
			t.Errorf("a compaction of the future: error %v", err)
		}
		if _, err := c.Put(t.Context(), &pb.PutRequest{}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a put without a key: error %v", err)
		}
		if r, err := c.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("none")}); err != nil || r.Deleted != 0 {
			t.Errorf("a deletion of nothing: %v, error %v", r, err)
		}
	}
}

func stream(t *testing.T, c pb.KVClient, r *pb.RangeRequest) (parts string, err error) {
	t.Helper()
	from, err := c.RangeStream(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	for {
		part, err := from.Recv()
		if errors.Is(err, io.EOF) {
			return parts, nil
		}
		if err != nil {
			return parts, err
		}
		encoded, err := part.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		parts += strconv.Quote(string(encoded)) + "\n"
	}
}

type generator struct{ *rand.Rand }

func (g generator) key() []byte { return fmt.Appendf(nil, "k%d", g.IntN(20)) }

func (g generator) txn() *pb.TxnRequest {
	t := &pb.TxnRequest{}
	for range 1 + g.IntN(3) {
		if g.IntN(4) == 0 {
			t.Success = append(t.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: g.key()}}})
		} else {
			t.Success = append(t.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: g.key(), Value: g.key()}}})
		}
	}
	return t
}

func (g generator) read() *pb.RangeRequest {
	r := &pb.RangeRequest{Key: g.key(), Serializable: g.IntN(2) == 0, KeysOnly: g.IntN(5) == 0, CountOnly: g.IntN(5) == 0}
	if g.IntN(2) == 0 {
		r.RangeEnd = g.key()
	}
	if g.IntN(10) == 0 {
		r.Key, r.RangeEnd = []byte{0}, []byte{0}
	}
	if g.IntN(20) == 0 {
		r.Key = nil
	}
	if g.IntN(4) == 0 {
		r.Limit = int64(g.IntN(5))
	}
	if g.IntN(4) == 0 {
		r.Revision = int64(g.IntN(300)) // which may be in the future
	}
	if g.IntN(4) == 0 {
		r.SortOrder, r.SortTarget = pb.RangeRequest_SortOrder(g.IntN(4)), pb.RangeRequest_SortTarget(g.IntN(3)) // without values, whose order may vary
	}
	if g.IntN(10) == 0 {
		r.MinModRevision, r.MaxCreateRevision = int64(g.IntN(300)), int64(g.IntN(300))
	}
	return r
}

// TestReadersShareQuestions also looks that each sees what was acknowledged before it asked.
func TestReadersShareQuestions(t *testing.T) {
	s := newSetup(t, nil)
	var written atomic.Int64
	stop := make(chan struct{})
	var readers sync.WaitGroup
	var answers atomic.Int64
	for range 100 {
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				acknowledged := written.Load()
				r, err := s.through.Range(t.Context(), &pb.RangeRequest{Key: []byte("k")})
				if err != nil {
					t.Error(err)
					return
				}
				if r.Header.Revision < acknowledged {
					t.Errorf("revision %d was read after %d had been acknowledged", r.Header.Revision, acknowledged)
				}
				answers.Add(1)
			}
		})
	}
	for range 300 {
		r, err := s.direct.Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		if err != nil {
			t.Fatal(err)
		}
		written.Store(r.Header.Revision)
	}
	close(stop)
	readers.Wait()
	if asked, answered := s.questions(t), answers.Load(); asked > answered/5 {
		t.Errorf("%d answers to 100 readers took %d questions", answered, asked)
	}
}

// TestEveryReaderNeedsPermission is etcd#22065: the proxy answered those who may not read, or have no credentials, from its cache.
func TestEveryReaderNeedsPermission(t *testing.T) {
	s := newSetup(t, nil)
	if _, err := s.direct.Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: []byte("secret")}); err != nil {
		t.Fatal(err)
	}
	users := kit.EnableAuth(t, s.member, map[string]string{"alice": "a", "bob": "b"})
	allowed := map[context.Context]bool{users.As("alice"): true, users.As("bob"): false, t.Context(): false}
	var readers sync.WaitGroup
	for ctx, allowed := range allowed {
		for i := range 20 {
			readers.Go(func() {
				for range 20 {
					r := &pb.RangeRequest{Key: []byte("a"), Serializable: i%2 == 0}
					got, err := s.through.Range(ctx, r)
					if _, want := s.direct.Range(ctx, r); status.Convert(err).String() != status.Convert(want).String() {
						t.Errorf("got error %v, want %v", err, want)
					}
					if (len(got.GetKvs()) == 1) != allowed {
						t.Errorf("somebody who may read: %v, got %v", allowed, got)
					}
				}
			})
		}
	}
	readers.Wait()
}
