package relay

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/testkit"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// relayTo returns a network with one relay, and the relay's address.
func relayTo(t *testing.T, server net.Listener) (*Network, string) {
	return observedRelayTo(t, server, func(Event) {})
}

func observedRelayTo(t *testing.T, server net.Listener, observe func(Event)) (*Network, string) {
	n := New(observe)
	t.Cleanup(func() { n.Close(); server.Close() })
	p := n.ClientPort(0, "m0", "127.0.0.1:0", server.Addr().String())
	must(0, p.Open())
	return n, p.listener.Addr().String()
}

func TestBytesPassUnchanged(t *testing.T) {
	echo := must(net.Listen("tcp", "127.0.0.1:0"))
	_, address := relayTo(t, echo)
	for _, start := range []string{
		"", "P", "PROPFIND", "\x16\x03\x01", "\x00\x00\x00\x04\x00\x00\x00\x00\x00", http2.ClientPreface,
		http2.ClientPreface + "\x00\x00\x01\x01\x04\x00\x00\x00\x01\xff", "POST /v3/kv/put HTTP/1.1\r\nContent-Length: 9\r\n\r\n{}",
	} {
		for _, rest := range []string{"", strings.Repeat("\x00\x01}\n", bufferBytes)} {
			client := must(net.Dial("tcp", address)).(*net.TCPConn)
			server := must(echo.Accept())
			go func() { io.Copy(server, server); server.Close() }()
			go func() { io.WriteString(client, start+rest); client.CloseWrite() }()
			if got := must(io.ReadAll(client)); !bytes.Equal(got, []byte(start+rest)) {
				t.Errorf("%q and %d more bytes: received %d bytes, %.50q", start, len(rest), len(got), got)
			}
			client.Close()
		}
	}
}

func TestOnlyACommittedWriteLosesItsResponse(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, `{"header":{"revision":"2"}`+r.Header.Get("Response")+"}")
	}))
	defer server.Close()
	n, address := relayTo(t, server.Listener)
	const put, putDone = `[{"request_put":{}}]`, `"responses":[{"response_put":{}}]`
	for _, test := range []struct {
		method, request, response string
		lost                      bool
	}{
		{"range", `{}`, ``, false},
		{"put", `{}`, ``, true},
		{"deleterange", `{}`, ``, false},
		{"deleterange", `{}`, `,"deleted":"1"`, true},
		{"txn", `{"success":` + put + `,"failure":[{"request_range":{}}]}`, `,"responses":[{"response_range":{}}]`, false},
		{"txn", `{"success":` + put + `}`, `,"succeeded":true,` + putDone, true},
		{"txn", `{"failure":[{"request_txn":{"failure":` + put + `}}]}`, `,"responses":[{"response_txn":{` + putDone + `}}]`, true},
	} {
		n.Set(Rules{Drop: func(x Exchange) bool { return x.Write != "" }, Dropped: func(Exchange) { n.Set(Rules{}) }})
		for _, lost := range []bool{test.lost, false} {
			r := must(http.NewRequest(http.MethodPost, "http://"+address+"/v3/kv/"+test.method, strings.NewReader(test.request)))
			r.Header.Set("Response", test.response)
			response, err := server.Client().Do(r)
			if err == nil {
				_, err = io.ReadAll(response.Body)
				response.Body.Close()
			}
			if (err != nil) != lost {
				t.Errorf("%+v: got error %v, want one: %t", test, err, lost)
			}
		}
	}
}

// store responds to each watch request with the number of puts.
type store struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	puts atomic.Int64
}

func (s *store) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	s.puts.Add(1)
	return new(pb.PutResponse), nil
}

func (s *store) Watch(stream pb.Watch_WatchServer) (err error) {
	for err == nil {
		if _, err = stream.Recv(); err == nil {
			err = stream.Send(&pb.WatchResponse{WatchId: s.puts.Load()})
		}
	}
	return err
}

func TestWritesOvertakeAHeldWatch(t *testing.T) {
	listener, server, s := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer(), new(store)
	pb.RegisterKVServer(server, s)
	pb.RegisterWatchServer(server, s)
	go server.Serve(listener)
	defer server.Stop()
	n, address := relayTo(t, listener)
	conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()

	// A stream without watches is neither reset nor delayed.
	stream := must(pb.NewWatchClient(conn).Watch(t.Context()))
	for range 2 {
		must(0, stream.Send(&pb.WatchRequest{}))
		must(stream.Recv())
		n.Set(Rules{HoldWatches: true})
	}
	must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: new(pb.WatchCreateRequest)}}))
	const puts = 5
	for range puts {
		must(pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Value: make([]byte, 1<<20)}))
	}
	n.Set(Rules{})
	if got := must(stream.Recv()).WatchId; got != puts {
		t.Errorf("the watch request arrived after %d of %d puts", got, puts)
	}
	n.Set(Rules{HoldWatches: true})
	if _, err := stream.Recv(); err == nil || n.Affected() != 1 {
		t.Errorf("the watch got error %v, and %d connections are affected", err, n.Affected())
	}
}

func TestASelectedRequestIsDroppedOrStalled(t *testing.T) {
	listener, server, s := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer(), new(store)
	pb.RegisterKVServer(server, s)
	go func() { _ = server.Serve(listener) }() // It returns when the server is stopped.
	defer server.Stop()
	n, address := relayTo(t, listener)
	put := func(key string) error {
		conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer conn.Close()
		_, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte(key)})
		return err
	}
	selects := func(x Exchange) bool { return string(x.Request.(*pb.PutRequest).Key) == "selected" }

	n.Set(Rules{Drop: selects, Dropped: func(Exchange) {}})
	if selected, other := put("selected"), put("other"); selected == nil || other != nil || s.puts.Load() != 1 {
		t.Errorf("the selected put returned %v, the other one %v, and %d arrived", selected, other, s.puts.Load())
	}

	n.Set(Rules{Stall: selects})
	stalled := make(chan error)
	go func() { stalled <- put("selected") }()
	testkit.WaitFor(t, "the stall", func() bool { return n.Affected() == 1 })
	if err := put("other"); err != nil || s.puts.Load() != 2 {
		t.Errorf("beside a stalled put, another returned %v, and %d have arrived", err, s.puts.Load())
	}
	n.Set(Rules{})
	if err := <-stalled; err != nil {
		t.Errorf("the stalled put returned %v after the rule was lifted", err)
	}
}
