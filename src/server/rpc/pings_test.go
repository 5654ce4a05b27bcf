package rpc

import (
	"io"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"quoin.dev/server/internal/limits/budget"
)

func TestTooManyPingsAreExplained(t *testing.T) {
	for pings, lines := range map[int]int{2: 0, 10: 1} {
		w, listener := NewWithT(t), bufconn.Listen(1<<20)
		core, logs := observer.New(zap.WarnLevel)
		server := grpc.NewServer(grpc.Creds(accounted{
			insecure.NewCredentials(), budget.New(budget.Options{LimitBytes: 1 << 30}), newPingLog(zap.New(core), time.Second), nil,
		}))
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		conn, err := listener.DialContext(t.Context())
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(io.WriteString(conn, http2.ClientPreface)).Error().To(Succeed())
		frames := http2.NewFramer(conn, conn)
		w.Expect(frames.WriteSettings()).To(Succeed())
		for acked := 0; acked < pings; {
			frame, err := frames.ReadFrame()
			if _, closed := frame.(*http2.GoAwayFrame); closed || err != nil {
				break
			}
			if _, ok := frame.(*http2.PingFrame); ok {
				acked++
			} else if !frame.Header().Flags.Has(http2.FlagSettingsAck) {
				continue
			}
			if acked < pings {
				_ = frames.WritePing(false, [8]byte{}) // the server may have closed the connection
			}
		}
		w.Expect(logs.FilterMessageSnippet("too many keepalive pings").Len()).To(Equal(lines), "after %d pings", pings)
	}
}
