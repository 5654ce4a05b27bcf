package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"golang.org/x/net/http2"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
)

// choppedConn returns its bytes in random pieces, and resets a stream now and then.
type choppedConn struct {
	net.Conn
	data   *bytes.Buffer
	random *rand.Rand
	onRead func()
}

func (c *choppedConn) Read(p []byte) (int, error) {
	c.onRead()
	return c.data.Read(p[:1+c.random.IntN(len(p))])
}

func TestResetsAreInsertedBetweenFrames(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	data := bytes.NewBufferString(http2.ClientPreface)
	var sent []http2.FrameType
	writer := http2.NewFramer(data, nil)
	for range 2000 {
		if random.IntN(2) == 0 {
			_ = writer.WriteData(1, false, make([]byte, random.IntN(100)))
			sent = append(sent, http2.FrameData)
			continue
		}
		_ = writer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0}})
		_ = writer.WriteContinuation(1, true, nil)
		sent = append(sent, http2.FrameHeaders, http2.FrameContinuation)
	}
	pipe, _ := net.Pipe()
	chopped := &choppedConn{Conn: pipe, data: data, random: random}
	conn := &clientConn{client: new(budget.Client), Conn: chopped, frames: frameBoundary{left: len(http2.ClientPreface)}}
	var asked, reset []uint32
	chopped.onRead = func() {
		if data.Len() > 1000 && random.IntN(10) == 0 {
			asked = append(asked, 1+random.Uint32N(1<<30))
			conn.reset(asked[len(asked)-1])
		}
	}

	var all bytes.Buffer
	if _, err := io.CopyBuffer(struct{ io.Writer }{&all}, struct{ io.Reader }{conn}, make([]byte, 64)); err != nil {
		t.Fatal(err)
	}
	all.Next(len(http2.ClientPreface))
	var received []http2.FrameType
	for reader := http2.NewFramer(nil, &all); all.Len() > 0; {
		frame, err := reader.ReadFrame()
		if ofStream, ok := errors.AsType[http2.StreamError](err); ok {
			reset = append(reset, ofStream.StreamID)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		received = append(received, frame.Header().Type)
	}
	if !slices.Equal(received, sent) || !slices.Equal(reset, asked) || len(asked) < 100 {
		t.Errorf("%d of %d frames, %d of %d resets", len(received), len(sent), len(reset), len(asked))
	}
}

// accountedPipe returns the server's end of a new connection, and the client's.
func accountedPipe(t *testing.T, b *budget.Budget, leave func() context.Context) (*clientConn, net.Conn) {
	server, client := net.Pipe()
	creds := accounted{insecure.NewCredentials(), b, newPingLog(zap.NewNop(), 0), leave}.Clone()
	conn, _, err := creds.ServerHandshake(server)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = conn.Close() })
	return conn.(*clientConn), client
}

func TestClosedConnectionHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, b := NewWithT(t), budget.New(budget.Options{LimitBytes: 1 << 30})
		leaving, leave := context.WithCancel(t.Context())
		conn, _ := accountedPipe(t, b, func() context.Context { return leaving })
		w.Expect(b.Stats().UsedBytes[budget.Connections]).To(BeEquivalentTo(memlimit.ConnectionBytes))
		w.Expect(conn.client.Begin(new(budget.Hold), budget.Stream, nil)).To(Succeed())
		for range 2 {
			w.Expect(conn.Close()).To(Succeed())
			w.Expect(b.Stats().UsedBytes).To(BeZero())
		}
		leave()
		synctest.Wait()
		w.Expect(conn.out.inserted).To(BeEmpty(), "it no longer waits for the call to leave")

		server, client := net.Pipe()
		w.Expect(client.Close()).To(Succeed())
		secured := accounted{TransportCredentials: credentials.NewTLS(new(tls.Config)), b: b}
		w.Expect(secured.Clone().(accounted).TransportCredentials).NotTo(BeIdenticalTo(secured.TransportCredentials))
		w.Expect(secured.ServerHandshake(server)).Error().To(HaveOccurred())
		w.Expect(b.Stats().UsedBytes).To(BeZero(), "after a failed handshake")
	})
}

func TestResetInterruptsAReadAndLeavesNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		conn, client := accountedPipe(t, budget.New(budget.Options{LimitBytes: 1 << 30}), nil)
		read := func(bytes int) (string, error) {
			p := slices.Repeat([]byte{0xff}, bytes)
			n, err := conn.Read(p)
			return string(p[:n]), err
		}
		send := func(data string) { time.AfterFunc(time.Second, func() { _, _ = io.WriteString(client, data) }) }
		send(http2.ClientPreface)
		w.Expect(read(100)).To(Equal(http2.ClientPreface))

		time.AfterFunc(time.Second, func() { conn.reset(7) })
		w.Expect(read(windowUpdateBytes)).To(Equal("\x00\x00\x04\x08\x00\x00\x00\x00\x07\x00\x00\x00\x00"))
		frame := string(dataFrame([]byte("data")))
		send(frame + frame)
		w.Expect(read(10)).To(Equal(frame[:10]))
		conn.reset(7)
		w.Expect(read(100)).To(Equal(frame[10:]), "a reset waits only for the end of the current frame")
		w.Expect(read(100)).To(HaveLen(windowUpdateBytes))
		w.Expect(read(100)).To(Equal(frame))

		w.Expect(conn.SetReadDeadline(time.Now().Add(time.Second))).To(Succeed())
		w.Expect(read(100)).Error().To(MatchError(os.ErrDeadlineExceeded), "gRPC's own deadline")
	})
}

// interruptedConn returns data together with a timeout, as TLS may.
type interruptedConn struct{ net.Conn }

func (interruptedConn) Read(p []byte) (int, error) { return copy(p, "data"), os.ErrDeadlineExceeded }

func TestReadThatAResetInterruptsLosesNoData(t *testing.T) {
	conn, _ := accountedPipe(t, budget.New(budget.Options{LimitBytes: 1 << 30}), nil)
	conn.Conn = interruptedConn{conn.Conn}
	conn.reset(7)
	NewWithT(t).Expect(conn.Read(make([]byte, 100))).To(Equal(len("data")))
}

// The calls of a busy connection share its bandwidth, so each of them may progress more slowly.
func TestTrafficDelaysTheResetOfStalledCalls(t *testing.T) {
	for _, stalled := range []budget.Direction{budget.In, budget.Out} {
		for _, busy := range []budget.Direction{budget.In, budget.Out} {
			synctest.Test(t, func(t *testing.T) {
				w, b := NewWithT(t), budget.New(budget.Options{LimitBytes: 1 << 30})
				go b.Run(t.Context())
				conn, client := accountedPipe(t, b, nil)
				for range 4 {
					h := new(budget.Hold)
					w.Expect(conn.client.Begin(h, budget.Stream, idleCall{})).To(Succeed())
					h.Block(stalled, 0)
				}
				from, to, data := client, net.Conn(conn), dataFrame(make([]byte, 64<<10))
				if busy == budget.Out {
					from, to = to, from
				}
				go func() { _, _ = io.Copy(io.Discard, to) }() // until the connection is closed
				resets := starve(b, 9, func() { w.Expect(from.Write(data)).To(Equal(len(data))) })
				w.Expect(resets == 0).To(Equal(stalled == busy), "stalled in direction %d, busy in %d", stalled, busy)
			})
		}
	}
}
