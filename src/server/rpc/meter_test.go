package rpc

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"

	"quoin.dev/server/internal/data/watch"
)

// A client says its version, and may say anything: it must not fill the memory, nor break what Prometheus reads.
func TestVersionsOfClientsAreBounded(t *testing.T) {
	w := NewWithT(t)
	m := NewMeter(false)
	said := func(version string) {
		m.countCall(metadata.NewIncomingContext(context.Background(), metadata.Pairs(rpctypes.MetadataClientAPIVersionKey, version)), unaryCalls)
	}
	said("3.7")
	said("3.7")
	said(strings.Repeat("9", 1000))
	said("\xff")
	for i := range 1000 {
		said(fmt.Sprint("4.", i))
	}
	m.countCall(context.Background(), unaryCalls)
	counts, all := map[string]uint64{}, uint64(0)
	m.Clients(func(kind, version string, n uint64) {
		w.Expect(kind).To(Equal("unary"))
		counts[version] = n
		all += n
	})
	w.Expect(counts).To(HaveKeyWithValue("3.7", BeEquivalentTo(2)))
	w.Expect(len(counts)).To(BeNumerically("<=", maxClientVersions+2))
	w.Expect(all).To(BeEquivalentTo(1005))
}

// gogo/protobuf registers the method "server_info", but tells interceptors "ServerInfo".
func TestMethodUnderAnotherNameIsServed(t *testing.T) {
	echo := func(_ context.Context, request any) (any, error) { return request, nil }
	NewWithT(t).Expect(NewMeter(false).unary(t.Context(), 1, &grpc.UnaryServerInfo{FullMethod: "/own/ServerInfo"}, echo)).To(Equal(1))
}

func TestEachOfTheFirstVersionsHasItsOwnCounter(t *testing.T) {
	w, m, want := NewWithT(t), NewMeter(false), map[string]uint64{}
	call := func(version, countedAs string) {
		m.countCall(metadata.NewIncomingContext(t.Context(), metadata.Pairs(rpctypes.MetadataClientAPIVersionKey, version)), streamed)
		want["stream "+countedAs]++
	}
	longest := strings.Repeat("9", maxVersionBytes)
	call("", versionUnknown)
	call(longest, longest)
	call(" ~", " ~")
	for _, invalid := range []string{longest + "9", "\x1f", "\x7f"} {
		call(invalid, versionOther)
	}
	for i := range maxClientVersions - 3 {
		call(fmt.Sprint(i), fmt.Sprint(i))
	}
	call("one more", versionOther)
	call(longest, longest)
	got := map[string]uint64{}
	m.Clients(func(kind, version string, n uint64) { got[kind+" "+version] = n })
	w.Expect(got).To(Equal(want))
}

func TestCallsAreCountedByMethodAndOutcome(t *testing.T) {
	for _, extensive := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w, m := NewWithT(t), NewMeter(extensive)
			m.registerMethods(map[string]grpc.ServiceInfo{"s": {Methods: []grpc.MethodInfo{
				{Name: "Put"}, {Name: "Upload", IsClientStream: true}, {Name: "Snapshot", IsServerStream: true},
				{Name: "LeaseKeepAlive", IsClientStream: true, IsServerStream: true},
			}}})
			for _, outcome := range []error{nil, errBroken, context.Canceled, status.Error(codes.Unauthenticated+1, "")} {
				_, err := m.unary(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: "/s/Put"}, func(context.Context, any) (any, error) {
					time.Sleep(time.Second)
					return nil, outcome
				})
				w.Expect(err == outcome).To(BeTrue())
			}
			stream := func(method string, received, sent error) {
				client := scriptedStream{bareStream{ctx: t.Context()}, failing(received), failing(sent)}
				w.Expect(m.stream(nil, client, &grpc.StreamServerInfo{FullMethod: method}, func(_ any, s grpc.ServerStream) error {
					w.Expect([]error{s.RecvMsg(nil), s.SendMsg(nil)}).To(Equal([]error{received, sent}))
					return errBroken
				})).To(MatchError(errBroken))
			}
			stream("/s/LeaseKeepAlive", errBroken, nil)
			stream("/s/Snapshot", nil, errBroken)
			stream("/s/Upload", io.EOF, context.Canceled)
			stream("/s/Upload", context.DeadlineExceeded, nil)
			stream("/s/Unknown", errBroken, errBroken)

			var lines []string
			m.Methods(func(c *Method) {
				line := fmt.Sprintf("%s %s: %d started, %d received, %d sent",
					c.Name, c.Type, c.Started.Load(), c.Received.Load(), c.Sent.Load())
				for code := range c.Handled {
					line += strings.Repeat(" "+codes.Code(code).String(), int(c.Handled[code].Load()))
				}
				lines = append(lines, line)
				w.Expect(c.Handling != nil).To(Equal(extensive))
			})
			m.Clients(func(kind, version string, n uint64) {
				lines = append(lines, fmt.Sprintf("%d %s of %s", n, kind, version))
			})
			m.StreamFailures(func(api, way string, n uint64) { lines = append(lines, fmt.Sprintf("%d failed %s of %s", n, way, api)) })
			w.Expect(lines).To(ConsistOf(
				"Put unary: 4 started, 4 received, 1 sent OK Canceled Unknown Aborted",
				"Upload client_stream: 2 started, 0 received, 1 sent Aborted Aborted",
				"Snapshot server_stream: 1 started, 1 received, 0 sent Aborted",
				"LeaseKeepAlive bidi_stream: 1 started, 0 received, 1 sent Aborted",
				"4 unary of unknown", "4 stream of unknown", "1 failed receive of lease-keepalive", "1 failed send of snapshot",
			))
			if extensive {
				w.Expect(m.methods["/s/Put"].Handling.Snapshot()).To(HaveField("Sum", 4.0))
			}
		})
	}
}

func TestWatchResponsesAreMeasuredByKind(t *testing.T) {
	m := newWatchMeter()
	m.sent(&watch.Reply{Created: true}, time.Second)
	m.sent(&watch.Reply{Canceled: true}, time.Second)
	m.sent(&watch.Reply{}, 4*time.Second)
	m.sent(&watch.Reply{Frames: make([][]byte, 8)}, 8*time.Second)
	seconds := []float64{m.Control.Snapshot().Sum, m.Progress.Snapshot().Sum, m.Events.Snapshot().Sum, m.PerEvent.Snapshot().Sum}
	NewWithT(t).Expect(seconds).To(Equal([]float64{2, 4, 8, 1}))
}
