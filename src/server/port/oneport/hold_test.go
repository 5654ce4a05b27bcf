package oneport

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// defaultGreeting is that of gRPC's Go client: an empty SETTINGS frame.
const defaultGreeting = http2.ClientPreface + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// held is long enough for a handshake that is not held.
const held = 600 * time.Millisecond

func TestOnlyForeignGRPCClientsAreHeld(t *testing.T) {
	w := NewWithT(t)
	var released atomic.Bool
	serverTLS, clientTLS := certificate(t)
	hold := func() bool { return !released.Load() }
	s := servePort(t, New(tls.NewListener(listenLoopback(t), serverTLS), Options{Logger: zap.NewNop(), Hold: hold}))
	connect := func(options ...grpc.DialOption) (check func(time.Duration) error) {
		conn, err := grpc.NewClient(s.Addr().String(), append(options, grpc.WithTransportCredentials(credentials.NewTLS(clientTLS)))...)
		w.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() { _ = conn.Close() })
		return func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, err := healthpb.NewHealthClient(conn).Check(ctx, new(healthpb.HealthCheckRequest))
			return err
		}
	}
	check := connect()
	w.Expect(status.Code(check(held))).To(Equal(codes.DeadlineExceeded))

	w.Expect(status.Code(connect(grpc.WithInitialWindowSize(1 << 20))(held))).To(Equal(codes.DeadlineExceeded))

	w.Expect(connect(grpc.WithInitialWindowSize(4<<20))(time.Minute)).To(Succeed(), "quoin's client")
	for _, h2 := range []bool{false, true} {
		transport := &http.Transport{TLSClientConfig: clientTLS.Clone(), ForceAttemptHTTP2: h2}
		response, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Get("https://" + s.Addr().String())
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(response.Body.Close()).To(Succeed())
		w.Expect(response.ProtoMajor == 2).To(Equal(h2))
		transport.CloseIdleConnections()
	}

	released.Store(true)
	w.Expect(check(time.Minute)).To(Succeed(), "a call that failed fast would show that the held connection broke")
}

func TestWhatEndsAHold(t *testing.T) {
	w := NewWithT(t)
	var polls atomic.Int64
	s := New(listenLoopback(t), Options{Logger: zap.NewNop(), MaxUndecided: 1, Hold: func() bool { return polls.Add(1) > 0 }})
	defer s.Close()
	defer time.AfterFunc(time.Minute, func() { _ = s.Close() }).Stop() // ends Accept
	greet := func() io.ReadWriteCloser {
		conn, before := dial(t, s.Addr()), polls.Load()
		w.Expect(io.WriteString(conn, defaultGreeting)).To(Equal(len(defaultGreeting)))
		w.Eventually(polls.Load, "30s").Should(BeNumerically(">", before+3))
		return conn
	}
	w.Expect(greet().Close()).To(Succeed())
	w.Eventually(func() int64 {
		before := polls.Load()
		time.Sleep(held)
		return polls.Load() - before
	}, "30s").Should(BeZero(), "the client has closed the connection")

	first, second := greet(), greet() // more than the port's limit on undecided connections
	w.Expect(io.WriteString(first, "\x00\x00\x00\x01\x04\x00\x00\x00\x01")).NotTo(BeZero())
	accepted, err := s.GRPC.Accept()
	w.Expect(err).NotTo(HaveOccurred())
	defer accepted.Close()
	w.Expect(io.ReadAll(io.LimitReader(accepted, int64(len(defaultGreeting))))).To(BeEquivalentTo(defaultGreeting))

	w.Expect(s.Close()).To(Succeed())
	w.Expect(io.ReadAll(second)).To(BeEmpty())
}

func TestGreetingOfCCoreIsHeld(t *testing.T) {
	greeting := bytes.NewBufferString(http2.ClientPreface)
	frames := http2.NewFramer(greeting, nil)
	w := NewWithT(t)
	w.Expect(frames.WriteSettings(http2.Setting{ID: http2.SettingEnablePush}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 4 << 20})).To(Succeed())
	w.Expect(frames.WriteWindowUpdate(0, 4<<20)).To(Succeed())
	w.Expect(frames.WritePing(false, [8]byte{})).To(Succeed())
	for n := range greeting.Len() {
		w.Expect(awaitsSettings(greeting.Bytes()[:n+1])).To(BeTrue())
	}
}
