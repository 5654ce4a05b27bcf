package embed

import (
	"bytes"
	"encoding/binary"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/server/internal/limits/budget"
)

var (
	largePut     = &pb.PutRequest{Key: []byte("x"), Value: make([]byte, 1_400_000)}
	largeJSONPut = `{"key":"eA==","value":"` + strings.Repeat("AAAA", 460_000) + `"}`
)

// balancer sends all requests on one HTTP/2 connection.
type balancer struct {
	*WithT
	s      *Server
	client *http.Client
	base   string
}

func startBalancer(t *testing.T, budgetBytes int64) *balancer {
	ca := certtest.New(t, "ca")
	cfg := secured(t, ca)
	cfg.Limits.MemoryBudgetBytes = budgetBytes
	b := &balancer{WithT: NewWithT(t), s: startServing(t, cfg), client: speaking(t, 2, ca.ClientConfig(ca.Issue("balancer")))}
	b.base, b.client.Timeout = "https://"+b.s.ClientAddrs()[0].String(), time.Minute
	return b
}

func framed(request proto.Message) io.Reader {
	message, _ := proto.Marshal(request)
	return bytes.NewReader(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...))
}

// call returns the gRPC status code, followed by any message.
func (b *balancer) call(method string, body io.Reader) string {
	response, err := b.client.Post(b.base+method, "application/grpc", body)
	if err != nil {
		return err.Error()
	}
	return grpcStatusOf(response)
}

func grpcStatusOf(response *http.Response) string {
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err.Error()
	}
	return response.Trailer.Get("Grpc-Status") + response.Trailer.Get("Grpc-Message")
}

func (b *balancer) expectHealthy() {
	b.Expect(ask(b.client, http.MethodGet, b.base+"/health", "")).To(HavePrefix("200 "))
}

// Fault 124.
func TestBalancerSendsHTTPAfterGRPC(t *testing.T) {
	b := startBalancer(t, 0)
	for range 2 {
		b.Expect(b.call(pb.KV_Put_FullMethodName, framed(largePut))).To(Equal("0"))
		b.expectHealthy()
	}
}

// Fault 113: the bodies of waiting requests must not use up the connection's window.
func TestBalancerSendsLargePutsAtOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("slow; with -short, TestBalancerWithHeadOfLineBlocking sends large puts")
	}
	for name, put := range map[string]func(*balancer) string{
		"gRPC": func(b *balancer) string { return b.call(pb.KV_Put_FullMethodName, framed(largePut)) },
		"JSON": func(b *balancer) string {
			text, _ := ask(b.client, http.MethodPost, b.base+"/v3/kv/put", largeJSONPut)
			return text
		},
		"JSON of unknown size": func(b *balancer) string {
			response, err := b.client.Post(b.base+"/v3/kv/put", "application/json", io.MultiReader(strings.NewReader(largeJSONPut)))
			if err != nil {
				return err.Error()
			}
			defer response.Body.Close()
			return response.Status
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, results := startBalancer(t, 128<<20), make(chan string, 20)
			b.expectHealthy()
			for range cap(results) {
				go func() { results <- put(b) }()
			}
			for range cap(results) {
				b.Expect(<-results).To(Or(Equal("0"), HavePrefix("200 ")))
			}
		})
	}
}

// HAProxy stops reading a client's connection while it cannot forward one of its streams. A request that the member holds back then
// blocks the admitted ones.
func TestBalancerWithHeadOfLineBlocking(t *testing.T) {
	const puts = 10 // two are admitted at a time
	message, _ := io.ReadAll(framed(largePut))
	for _, c := range []struct {
		path, contentType, grpcStatus string
		body                          []byte
	}{
		{pb.KV_Put_FullMethodName, "application/grpc", "0", message},
		{"/v3/kv/put", "application/json", "", []byte(largeJSONPut)},
	} {
		t.Run(c.contentType, func(t *testing.T) {
			b, results := startBalancer(t, 128<<20), make(chan string, puts)
			b.expectHealthy()
			var streams []*io.PipeWriter
			for range puts {
				body, stream := io.Pipe()
				defer stream.Close()
				streams = append(streams, stream)
				request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.base+c.path, body)
				b.Expect(err).NotTo(HaveOccurred())
				request.ContentLength = int64(len(c.body))
				request.Header.Set("Content-Type", c.contentType)
				go func() {
					response, err := b.client.Do(request)
					if err != nil {
						results <- err.Error()
						return
					}
					results <- response.Status + grpcStatusOf(response)
				}()
			}
			for frame := range slices.Chunk(c.body, 16<<10) {
				for _, stream := range streams {
					b.Expect(stream.Write(frame)).To(Equal(len(frame)))
				}
			}
			for _, stream := range streams {
				b.Expect(stream.Close()).To(Succeed())
			}
			for range puts {
				b.Expect(<-results).To(Equal("200 OK" + c.grpcStatus))
			}
		})
	}
}

func TestBalancerStreamEndsAsUnavailableOnStop(t *testing.T) {
	b, result := startBalancer(t, 0), make(chan string, 1)
	b.expectHealthy()
	go func() { result <- b.call(pb.Watch_Watch_FullMethodName, nil) }()
	b.Eventually(b.s.Member.Budget.Clients, "60s").ShouldNot(BeEmpty())
	b.s.grpc.GracefulStop()
	b.Expect(<-result).To(HavePrefix("14"))
}

func TestLargeHeadersAreAcceptedWithEnoughMemory(t *testing.T) {
	b := startBalancer(t, 16<<30)
	b.expectHealthy()
	b.Expect(ask(b.client, http.MethodGet, b.base+"/health", "", "Cookie", strings.Repeat("x", 1_000_000))).To(HavePrefix("200 "))
}

func TestBalancerKeepsItsConnectionWhenACallStalls(t *testing.T) {
	t.Parallel()
	const stalls = 8 // seven are buffered, and one is admitted
	b, watched, stalled := startBalancer(t, 64<<20), make(chan string, 1), make(chan string, stalls)
	b.expectHealthy()
	go func() { watched <- b.call(pb.Watch_Watch_FullMethodName, nil) }()
	for range stalls {
		body, send := io.Pipe()
		defer send.Close()
		go func() { stalled <- b.call(pb.KV_Put_FullMethodName, body) }()
		b.Expect(io.CopyN(send, framed(largePut), 500_000)).Error().NotTo(HaveOccurred())
	}
	b.Eventually(func() int64 { return b.s.Member.Budget.Stats().UsedBytes[budget.LargeRequests] }, "60s").ShouldNot(BeZero())

	b.Expect(b.call(pb.KV_Put_FullMethodName, framed(largePut))).To(Equal("0"))
	b.Expect(<-stalled).NotTo(Equal("0"))
	b.Expect(watched).NotTo(Receive())
}
