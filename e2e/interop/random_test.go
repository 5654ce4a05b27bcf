package interop

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/e2e/interop/randomkv"
)

// defaultRandomOps is what fits a CI run.
const defaultRandomOps = 4000

// mostDifferences in reads are shown before the test gives up.
const mostDifferences = 5

// number reads an environment variable that holds a number.
func number(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// seed is another one in each run, unless INTEROP_SEED gives it.
func seed(t *testing.T) uint64 {
	s := number(t, "INTEROP_SEED", uint64(time.Now().UnixNano()))
	t.Logf("replay with INTEROP_SEED=%d", s)
	return s
}

// show prints a request or an answer, without the length of a large value.
func show(m proto.Message) string {
	const most = 4000
	text := prototext.Format(m)
	if len(text) > most {
		text = text[:most] + "…"
	}
	return text
}

// TestRandomRequestsGetEqualAnswers sends the same random requests to etcd and to the server under test.
func TestRandomRequestsGetEqualAnswers(t *testing.T) {
	t.Parallel()
	reference, subject := lab.StartOne(t, lab.Etcd), lab.StartOne(t, lab.Subject(t))
	g := randomkv.New(seed(t))
	connections := [2]*grpc.ClientConn{reference.Conn(t), subject.Conn(t)}
	failures := map[string]int{} // error -> how often
	differences := 0
	compacted := int64(-1)
	ops := int(number(t, "INTEROP_OPS", defaultRandomOps))
	for i := range ops {
		request := g.Next()
		answers := both(connections, func(conn *grpc.ClientConn) (proto.Message, error) {
			return randomkv.Execute(lab.Context(t), conn, request)
		})
		if d := randomkv.Difference(request, answers[0], answers[1]); d != "" {
			t.Errorf("request %d of %d, etcd first, %s second: %s\nrequest %T:\n%s", i, ops, subject.Kind, d, request, show(request))
			// After a write that differs everything may differ.
			if _, read := request.(*pb.RangeRequest); !read || differences >= mostDifferences {
				t.FailNow()
			}
			differences++
		}
		if err := answers[0].Err; err != nil {
			failures[err.Error()]++
			continue
		}
		g.Observe(request, answers[0].Response)
		if r, ok := request.(*pb.CompactionRequest); ok {
			compacted = r.Revision
		}
		if r, ok := request.(*pb.RangeRequest); ok && differences < mostDifferences && !compareStream(t, connections, r) {
			differences++
		}
		if i%500 == 499 {
			compareHashes(t, reference, subject, compacted)
		}
	}
	compareHashes(t, reference, subject, compacted)
	compareCompactionHash(t, connections)
	for _, text := range slices.Sorted(maps.Keys(failures)) {
		t.Logf("%5d times %s", failures[text], text)
	}
	if len(failures) < 3 {
		t.Error("the requests were not mixed")
	}
}

// compareCompactionHash compacts and waits for it; both processes then answer with the hash that they remember from before.
func compareCompactionHash(t *testing.T, connections [2]*grpc.ClientConn) {
	t.Helper()
	compact := &pb.CompactionRequest{Physical: true}
	for _, request := range []proto.Message{&pb.PutRequest{Key: []byte("last")}, &pb.PutRequest{Key: []byte("after")}, compact} {
		answers := both(connections, func(conn *grpc.ClientConn) (proto.Message, error) {
			return randomkv.Execute(lab.Context(t), conn, request)
		})
		if d := randomkv.Difference(request, answers[0], answers[1]); d != "" || answers[0].Err != nil {
			t.Fatalf("%T: %s %v", request, d, answers[0].Err)
		}
		if put, ok := answers[0].Response.(*pb.PutResponse); ok {
			compact.Revision = put.Header.Revision - 1
		}
	}
	answers := both(connections, func(conn *grpc.ClientConn) (proto.Message, error) {
		return pb.NewMaintenanceClient(conn).HashKV(lab.Context(t), &pb.HashKVRequest{Revision: compact.Revision})
	})
	if d := randomkv.Difference(compact, answers[0], answers[1]); d != "" {
		t.Errorf("HashKV at the compacted revision, etcd first: %s", d)
	}
}

// both asks the two servers at the same time.
func both(connections [2]*grpc.ClientConn, ask func(*grpc.ClientConn) (proto.Message, error)) [2]randomkv.Answer {
	var answers [2]randomkv.Answer
	var wg sync.WaitGroup
	for side, conn := range connections {
		wg.Go(func() { answers[side].Response, answers[side].Err = ask(conn) })
	}
	wg.Wait()
	return answers
}

// compareStream sends a range a second time, as RangeStream.
func compareStream(t *testing.T, connections [2]*grpc.ClientConn, r *pb.RangeRequest) bool {
	t.Helper()
	if r.SortOrder == pb.RangeRequest_NONE && r.SortTarget != pb.RangeRequest_KEY {
		// etcd 3.7.3 sorts each chunk by the target and goes on behind the key that comes last then, so that keys come twice
		// or never and the count is wrong. Nothing to be equal to.
		return true
	}
	answers := both(connections, func(conn *grpc.ClientConn) (proto.Message, error) {
		return randomkv.ExecuteStream(lab.Context(t), conn, r)
	})
	if d := randomkv.Difference(r, answers[0], answers[1]); d != "" {
		t.Errorf("RangeStream, etcd first: %s\nrequest:\n%s", d, show(r))
		return false
	}
	return true
}
