package upstream_test

import (
	"context"
	"strings"
	"testing"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"

	"quoin.dev/proxy/internal/kit"
	"quoin.dev/proxy/internal/upstream"
)

// TestAdmitDecidesOnEachResponse also guards the use of gRPC's private fields.
func TestAdmitDecidesOnEachResponse(t *testing.T) {
	cfg := client.Config{Endpoints: []string{kit.StartMember(t, nil).ClientAddrs()[0].String()}, Logger: zap.NewNop()}
	if err := upstream.ConfigureClient(&cfg, 64<<20, 64<<10); err != nil {
		t.Fatal(err)
	}
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	kv, read := pb.NewKVClient(c.ActiveConnection()), &pb.RangeRequest{Key: []byte("a")}
	if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: read.Key, Value: make([]byte, 1<<20)}); err != nil {
		t.Fatal(err)
	}
	var asked int64
	var refusal error
	ctx := upstream.WithAdmit(t.Context(), func(_ context.Context, bytes int64) error {
		asked = bytes
		return refusal
	})
	if r, err := kv.Range(ctx, read); err != nil || int64(r.SizeVT()) != asked {
		t.Errorf("asked for %d bytes, got %d, error %v", asked, r.SizeVT(), err)
	}
	if _, err := kv.Range(ctx, &pb.RangeRequest{}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a call without a response: error %v", err)
	}
	refusal = status.Error(codes.ResourceExhausted, "no memory")
	if _, err := kv.Range(ctx, read); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a refused response: error %v", err)
	}
	parts, err := kv.RangeStream(ctx, read)
	if err == nil {
		_, err = parts.Recv()
	}
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a refused part of a stream: error %v", err)
	}
}

func TestEndpointStillNeedsAPort(t *testing.T) {
	err := upstream.ConfigureClient(&client.Config{Endpoints: []string{"localhost"}}, 64<<20, 64<<10)
	if err == nil || !strings.Contains(err.Error(), "the port is missing") {
		t.Errorf("error %v", err)
	}
}
