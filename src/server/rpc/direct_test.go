package rpc

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/pkg/vtcodec"
)

func TestWhichCallsTakeTheConnection(t *testing.T) {
	w, g := NewWithT(t), guard(t)
	server, shortcut := NewServer(g.m, Options{})
	conn := connectAsGateway(t, server)
	takesIt := func(ctx context.Context, method string) (sent bool) {
		send := func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
			sent = true
			return nil
		}
		_ = shortcut(ctx, method, &pb.RangeRequest{Key: []byte("k")}, new(pb.RangeResponse), conn, send)
		return sent
	}
	ctx, get := t.Context(), pb.KV_Range_FullMethodName
	conn.Connect()
	w.Eventually(takesIt, "30s").WithArguments(ctx, get).Should(BeFalse())
	w.Expect(takesIt(ctx, v3lockpb.Lock_Lock_FullMethodName)).To(BeTrue())
	longest := strings.Repeat("x", directMetadataBytes-len("token")-32)
	w.Expect(takesIt(metadata.AppendToOutgoingContext(ctx, "token", longest), get)).To(BeFalse())
	w.Expect(takesIt(metadata.AppendToOutgoingContext(ctx, "token", longest+"x"), get)).To(BeTrue())
	limited, stop := context.WithTimeout(ctx, time.Hour)
	defer stop()
	w.Expect(takesIt(limited, get)).To(BeTrue())
	server.GracefulStop()
	w.Eventually(takesIt, "30s").WithArguments(ctx, get).Should(BeTrue())
}

// The HTTP server recovers from a handler's panic, but the member's locks would stay held.
func TestPanicOfADirectCallEndsTheProcess(t *testing.T) {
	const variable = "QUOIN_TEST_PANIC"
	if os.Getenv(variable) != "" {
		defer func() { _ = recover() }()
		conn := connectAsGateway(t, grpc.NewServer())
		conn.Connect()
		NewWithT(t).Eventually(conn.GetState, "30s").Should(Equal(connectivity.Ready))
		handler := func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
			panic("in a handler")
		}
		d := newDirect(&admission{finite: map[string]directMethod{"/panic": {handler: handler}}}, nil)
		t.Fatal(d.invoke(t.Context(), "/panic", nil, nil, conn, nil))
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"=1")
	output, err := child.CombinedOutput()
	NewWithT(t).Expect(string(output)).To(ContainSubstring("panic: in a handler"), "it ended with %v", err)
}

func TestDirectCallsLookLikeThoseOverTheConnection(t *testing.T) {
	simulate(t, func(t *testing.T, w *WithT, s *served) {
		g := s.guard(t)
		server, shortcut := NewServer(s.m, Options{})
		conn := connectAsGateway(t, server)
		remote := func(ctx context.Context, method string, in, out any, _ *grpc.ClientConn, options ...grpc.CallOption) error {
			return conn.Invoke(ctx, method, in, out, options...)
		}
		local := func(ctx context.Context, method string, in, out any, _ *grpc.ClientConn, options ...grpc.CallOption) error {
			return shortcut(ctx, method, in, out, conn, nil, options...)
		}
		outcome := func(call grpc.UnaryInvoker, user string, request *pb.RangeRequest) string {
			var header, trailer metadata.MD
			ctx, reply := metadata.AppendToOutgoingContext(t.Context(), "token", g.tokens[user]), new(pb.RangeResponse)
			err := call(ctx, pb.KV_Range_FullMethodName, request, reply, nil, grpc.Header(&header), grpc.Trailer(&trailer))
			return fmt.Sprint(reply, err, header["content-type"], trailer["content-type"])
		}
		for _, user := range []string{limited, bare, forger} {
			want := outcome(remote, user, ranging("a", "b"))
			synctest.Wait() // gRPC may finish its first call before it reports the connection as ready
			w.Expect(outcome(local, user, ranging("a", "b"))).To(Equal(want), user)
		}

		largest := &pb.RangeRequest{Key: make([]byte, int(s.m.Config.Limits.MaxRequestBytes)+OverheadBytes-4)}
		w.Expect(outcome(local, bare, largest)).To(ContainSubstring("permission denied"))
		largest.Key = append(largest.Key, 0)
		err := shortcut(t.Context(), pb.KV_Range_FullMethodName, largest, new(pb.RangeResponse), conn, remote)
		w.Expect(status.Code(err)).To(Equal(codes.ResourceExhausted))
	})
}

func TestTransferFailsForWhatIsNoMessage(t *testing.T) {
	err := transfer("text", new(pb.PutRequest), vtcodec.Codec{}, vtcodec.Codec{})
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("cannot encode")))
}
