package embed

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	. "github.com/onsi/gomega"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/limits/budget"
)

// smallMember has a budget of 128 MiB, of which a response may take 60 MB, and 40 MB of data.
type smallMember struct {
	*WithT
	t       *testing.T
	s       *Server
	address string
}

const (
	smallMemberKeys = 200
	smallValueBytes = 200_000
)

var everything = &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}

func startSmallMember(t *testing.T) *smallMember {
	t.Parallel()
	cfg := settings(t)
	cfg.Limits.MemoryBudgetBytes = 128 << 20
	m := &smallMember{WithT: NewWithT(t), t: t, s: startServing(t, cfg)}
	m.address = m.s.ClientAddrs()[0].String()
	kv := pb.NewKVClient(m.connect())
	for i := range smallMemberKeys {
		m.Expect(kv.Put(t.Context(), &pb.PutRequest{Key: fmt.Appendf(nil, "k%03d", i), Value: make([]byte, smallValueBytes)})).NotTo(BeNil())
	}
	return m
}

// connect returns a connection that receives only 64 KiB of a stream that is not read.
func (m *smallMember) connect() *grpc.ClientConn {
	conn, err := grpc.NewClient(m.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
	m.Expect(err).NotTo(HaveOccurred())
	m.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (m *smallMember) stats() budget.Stats { return m.s.Member.Budget.Stats() }

func (m *smallMember) awaitUse(u budget.Use, matcher OmegaMatcher) {
	m.t.Helper()
	m.Eventually(func() int64 { return m.stats().UsedBytes[u] }, "60s").Should(matcher)
}

func (m *smallMember) awaitNoCalls() {
	m.t.Helper()
	m.Eventually(m.s.Member.Budget.Clients, "60s").Should(BeEmpty())
}

// requestWithoutReading returns once the response to a read of everything is built.
func (m *smallMember) requestWithoutReading(ctx context.Context, conn *grpc.ClientConn, o ...grpc.CallOption) grpc.ClientStream {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{}, pb.KV_Range_FullMethodName, o...)
	m.Expect(err).NotTo(HaveOccurred())
	m.Expect(stream.SendMsg(everything)).To(Succeed())
	m.Expect(stream.Header()).NotTo(BeEmpty())
	m.Expect(m.stats().UsedBytes[budget.LargeResponses]).To(BeNumerically(">", 39_000_000))
	return stream
}

// This test also pins the parts of gRPC that reset and receive depend on.
func TestUnreadResponseIsResetAndItsConnectionGoesOn(t *testing.T) {
	m := startSmallMember(t)
	conn := m.connect()
	kv := pb.NewKVClient(conn)
	keepAlive, err := pb.NewLeaseClient(conn).LeaseKeepAlive(t.Context())
	m.Expect(err).NotTo(HaveOccurred())
	unread := m.requestWithoutReading(t.Context(), conn)

	waiting := make(chan *pb.RangeResponse, 1)
	go func() {
		response, _ := kv.Range(t.Context(), everything)
		waiting <- response
	}()
	m.Eventually(m.stats, "60s").Should(HaveField("Queued", BeNumerically(">", 0)))
	m.Expect(kv.Put(t.Context(), &pb.PutRequest{Key: []byte("a")})).NotTo(BeNil())
	m.Expect(kv.Range(t.Context(), &pb.RangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, Limit: 1})).NotTo(BeNil())

	m.Eventually(waiting, "60s").Should(Receive(HaveField("Count", BeEquivalentTo(smallMemberKeys))))
	m.Expect(status.Code(unread.RecvMsg(new(pb.RangeResponse)))).To(Equal(codes.Internal))
	m.Expect(keepAlive.Send(&pb.LeaseKeepAliveRequest{ID: 1})).To(Succeed())
	m.Expect(keepAlive.Recv()).NotTo(BeNil())
}

func TestResponseIsReleasedHoweverItsCallEnds(t *testing.T) {
	m := startSmallMember(t)
	conn := m.connect()
	m.Expect(m.requestWithoutReading(t.Context(), conn).RecvMsg(new(pb.RangeResponse))).To(Succeed())
	m.awaitNoCalls()

	ctx, cancel := context.WithCancel(t.Context())
	m.requestWithoutReading(ctx, conn, grpc.UseCompressor(gzip.Name))
	cancel()
	m.awaitNoCalls()

	m.requestWithoutReading(t.Context(), conn)
	m.Expect(conn.Close()).To(Succeed())
	m.awaitNoCalls()
	m.Expect(m.stats().Reset).To(BeZero())
}

func TestLargeRequestsWaitBeforeTheyAreRead(t *testing.T) {
	m := startSmallMember(t)
	kv, put := pb.NewKVClient(m.connect()), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1_400_000)}
	const puts = 40
	results := make(chan error)
	for range puts {
		go func() {
			_, err := kv.Put(t.Context(), put)
			results <- err
		}()
	}
	for range puts {
		m.Expect(m.stats().UsedBytes[budget.LargeRequests]).To(BeNumerically("<", 17_000_000))
		m.Expect(<-results).To(Succeed())
	}
	m.Expect(m.stats().Queued).NotTo(BeZero())
	m.awaitNoCalls()
}

// watch opens a stream with one watcher of everything.
func (m *smallMember) watch(conn *grpc.ClientConn, start int64) pb.Watch_WatchClient {
	stream, err := pb.NewWatchClient(conn).Watch(m.t.Context())
	m.Expect(err).NotTo(HaveOccurred())
	m.Expect(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: everything.Key, RangeEnd: everything.RangeEnd, StartRevision: start, PrevKv: true},
	}})).To(Succeed())
	m.Expect(stream.Recv()).To(HaveField("Created", BeTrue()))
	return stream
}

// expectEvents reads the events of n revisions.
func (m *smallMember) expectEvents(stream pb.Watch_WatchClient, start, n int64) {
	for next := start; next < start+n; {
		response, err := stream.Recv()
		m.Expect(err).NotTo(HaveOccurred())
		for _, e := range response.Events {
			m.Expect(e.Kv.ModRevision).To(Equal(next))
			next++
		}
		m.Expect(m.stats().UsedBytes[budget.WatchEvents]).To(BeNumerically("<", m.stats().LimitBytes*3/4))
	}
}

func TestWatchersThatDoNotReadMakeWayForOneThatDoes(t *testing.T) {
	m := startSmallMember(t)
	greedy := m.connect()
	// They share no event, and together they need more than the memory.
	for i := range int64(smallMemberKeys) {
		put := &pb.PutRequest{Key: fmt.Appendf(nil, "k%03d", i), Value: make([]byte, smallValueBytes)}
		m.Expect(pb.NewKVClient(greedy).Put(t.Context(), put)).NotTo(BeNil())
		m.watch(greedy, 2+smallMemberKeys+i)
	}
	m.expectEvents(m.watch(m.connect(), 1), 2, smallMemberKeys)
	m.Eventually(m.stats, "60s").Should(HaveField("Reset", BeNumerically(">", 0)))
}

// Fault 501. Counted for each watcher, the first event alone would exceed the memory.
func TestPausedWatchersShareTheirEvents(t *testing.T) {
	m := startSmallMember(t)
	const watchers, puts, start = 150, 3, 2 + smallMemberKeys
	conn := m.connect()
	var paused []pb.Watch_WatchClient
	for range watchers {
		paused = append(paused, m.watch(conn, start))
	}
	reading := m.watch(m.connect(), start)
	for i := range int64(puts) {
		m.Expect(pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 1_000_000)})).NotTo(BeNil())
		m.expectEvents(reading, start+i, 1)
	}
	m.Expect(m.stats().UsedBytes[budget.WatchEvents]).To(BeNumerically("~", 5_000_000, 4_000_000))
	for _, stream := range paused[:watchers/10] {
		m.expectEvents(stream, start, puts)
	}
	m.Expect(m.stats().ShortAt).To(BeZero())
	m.Expect(conn.Close()).To(Succeed())
	m.awaitUse(budget.WatchEvents, BeZero())
}

func TestPreviousValuesOfOneRevisionWaitForMemoryOrAreRefused(t *testing.T) {
	m := startSmallMember(t)
	kv, conn := pb.NewKVClient(m.connect()), m.connect()
	first, second := m.watch(conn, 0), m.watch(conn, 0)
	m.Expect(kv.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd})).NotTo(BeNil())
	m.Eventually(m.stats, "60s").Should(HaveField("Waiting", 1), "the memory holds one of the two responses")
	events := make(chan int)
	for _, stream := range []pb.Watch_WatchClient{first, second} {
		go func() {
			response, _ := stream.Recv()
			events <- len(response.GetEvents())
		}()
	}
	m.Expect([]int{<-events, <-events}).To(HaveEach(smallMemberKeys))

	for i := range 70 {
		m.Expect(kv.Put(t.Context(), &pb.PutRequest{Key: fmt.Appendf(nil, "k%03d", i), Value: make([]byte, 1_000_000)})).NotTo(BeNil())
	}
	stream := m.watch(m.connect(), 0)
	m.Expect(conn.Close()).To(Succeed())
	m.Expect(kv.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: everything.Key, RangeEnd: everything.RangeEnd})).NotTo(BeNil())
	m.Expect(stream.Recv()).Error().To(MatchError(ContainSubstring("the response exceeds the memory limit")))
}

// Fault 446.
func TestRequestIsChargedForWhatItDecodesTo(t *testing.T) {
	t.Parallel()
	w, cfg := NewWithT(t), settings(t)
	cfg.Limits.MemoryBudgetBytes = 128 << 20
	address := startServing(t, cfg).ClientAddrs()[0].String()
	kv, url := pb.NewKVClient(connect(t, address)), "http://"+address+"/v3/kv/txn"
	for comparisons, want := range map[int]string{100_000: "too many operations", 130_000: "the request exceeds the memory limit"} {
		txn := &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{}}, comparisons)}
		for _, compressor := range []string{"identity", gzip.Name} {
			w.Expect(kv.Txn(t.Context(), txn, grpc.UseCompressor(compressor))).Error().To(MatchError(ContainSubstring(want)), compressor)
		}
		text := `{"compare":[` + strings.Repeat("{},", comparisons-1) + "{}]}"
		w.Expect(ask(speaking(t, 1, nil), http.MethodPost, url, text)).To(ContainSubstring(want), "JSON")

		socket, _, err := websocket.Dial(t.Context(), url, nil)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(socket.Write(t.Context(), websocket.MessageText, []byte(text))).To(Succeed())
		_, response, err := socket.Read(t.Context())
		w.Expect(string(response), err).To(ContainSubstring(want), "WebSocket")
		w.Expect(strings.Contains(string(response), `"code":8`)).To(Equal(strings.Contains(want, "memory")))
		_ = socket.CloseNow()
	}
}

func TestJSONStreamsAreChargedForTheirLargestMessage(t *testing.T) {
	m := startSmallMember(t)
	message := []byte(strings.Repeat(" ", 2_000_000) + `{"ID":1}`)
	accepted := 0
	for ; accepted < 64; accepted++ {
		socket, _, err := websocket.Dial(t.Context(), "http://"+m.address+"/v3/lease/keepalive", nil)
		m.Expect(err).NotTo(HaveOccurred())
		defer func() { _ = socket.CloseNow() }()
		go func() { _ = socket.Write(t.Context(), websocket.MessageText, message) }() // a refusal ends it early
		_, response, err := socket.Read(t.Context())
		m.Expect(err).NotTo(HaveOccurred())
		if !strings.Contains(string(response), "result") {
			m.Expect(string(response)).To(ContainSubstring("too many requests"))
			break
		}
	}
	m.Expect(accepted).To(BeNumerically("~", 5, 3))
}

func TestLongJSONWatchBodyLeavesTheMemoryForRequests(t *testing.T) {
	m := startSmallMember(t)
	body := strings.Repeat(" ", 2_000_000) + `{"create_request":{"key":"eA=="}}`
	response, err := http.Post("http://"+m.address+"/v3/watch", "application/json", strings.NewReader(body))
	m.Expect(err).NotTo(HaveOccurred())
	defer func() { _ = response.Body.Close() }()
	m.Expect(response.StatusCode).To(Equal(http.StatusOK))
	m.Expect(m.stats().UsedBytes[budget.LargeRequests]).To(BeZero())
}

func TestGatewayWatchersThatDoNotReadMakeWayForOneThatDoes(t *testing.T) {
	if testing.Short() {
		t.Skip("slow; with -short, the same is tested over gRPC")
	}
	m := startSmallMember(t)
	watch := func() *bufio.Reader {
		conn, body := dial(t, m.s.ClientAddrs()[0]), `{"create_request":{"key":"aw==","range_end":"bA==","start_revision":1}}`
		m.Expect(conn.SetDeadline(time.Now().Add(2 * time.Minute))).To(Succeed())
		m.Expect(fmt.Fprintf(conn, "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)).NotTo(BeZero())
		return bufio.NewReader(conn)
	}
	for range 100 {
		watch()
	}
	m.awaitUse(budget.WatchEvents, BeNumerically(">", m.stats().ClientLimitBytes*3/4))
	response, err := http.ReadResponse(watch(), nil)
	m.Expect(err).NotTo(HaveOccurred())
	lines := bufio.NewReader(response.Body)
	for events := 0; events < smallMemberKeys; {
		line, err := lines.ReadString('\n')
		m.Expect(err).NotTo(HaveOccurred())
		events += strings.Count(line, `"value"`)
		m.Expect(m.stats().UsedBytes[budget.WatchEvents]).To(BeNumerically("<", m.stats().LimitBytes*3/4))
	}
	m.Eventually(m.stats, "60s").Should(HaveField("Reset", BeNumerically(">", 0)))
}

func TestGatewayResponsesCountUntilTheyAreWritten(t *testing.T) {
	m := startSmallMember(t)
	request := func(limit int) *bufio.Reader {
		conn, body := dial(t, m.s.ClientAddrs()[0]), fmt.Sprintf(`{"key":"aw==","range_end":"bA==","limit":%d}`, limit)
		m.Expect(fmt.Fprintf(conn, "POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)).NotTo(BeZero())
		return bufio.NewReader(conn)
	}
	read := func(from *bufio.Reader) (code int, body string, err error) {
		response, err := http.ReadResponse(from, nil)
		m.Expect(err).NotTo(HaveOccurred())
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return response.StatusCode, string(text), err
	}
	code, body, _ := read(request(0))
	m.Expect(code).To(Equal(http.StatusTooManyRequests))
	m.Expect(body).To(ContainSubstring("exceeds the memory limit"))

	unread := request(50)
	m.Expect(unread.Peek(1)).NotTo(BeEmpty())
	m.Expect(m.stats().UsedBytes[budget.LargeResponses]).To(BeNumerically(">", 39_000_000))
	code, body, err := read(request(50))
	m.Expect(code, err).To(Equal(http.StatusOK))
	m.Expect(strings.Count(body, `"value"`)).To(Equal(50))
	_, _, err = read(unread)
	m.Expect(err).To(MatchError(io.ErrUnexpectedEOF))
	m.awaitNoCalls()
}
