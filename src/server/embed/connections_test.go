package embed

import (
	"io"
	"net"
	"net/http"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/limits/memlimit"
)

// Fault 39: connections took the last file descriptors, and the member exited at its next snapshot.
func TestConnectionsLeaveFilesForStorage(t *testing.T) {
	w := NewWithT(t)
	for _, files := range []uint64{128, 256, 1024, 65536, 1 << 20} {
		l := planConnections(files, memlimit.AmpleBytes)
		w.Expect(l.clients+l.metrics+l.peers+l.forwards+l.spare+48).To(BeNumerically("<=", files), "%+v", l)
	}
	w.Expect(planConnections(256, memlimit.AmpleBytes)).To(Equal(connectionLimits{152, 8, 32, 8, 32, 4}))
	w.Expect(planConnections(65536, 1<<30)).To(Equal(connectionLimits{59264, 128, 4096, 32, 1024, 512}))
}

// A forwarded renewal occupies a connection for two round trips. With 32, a follower 50 ms away renewed 320 leases a second.
func TestSmallFollowerCanForwardManyRenewals(t *testing.T) {
	for memoryBytes, forwards := range map[int64]int{memlimit.MinBytes: 64, 256 << 20: 256, 512 << 20: 512, memlimit.AmpleBytes: 512} {
		NewWithT(t).Expect(planConnections(65536, memoryBytes).forwards).To(Equal(forwards), "with %d bytes", memoryBytes)
	}
}

func TestLeakingClientLocksNobodyOut(t *testing.T) {
	w := NewWithT(t)
	cfg := settings(t)
	cfg.Limits.MemoryBudgetBytes, cfg.ListenMetricsURLs = memlimit.MinBytes, urls("http://127.0.0.1:0")
	s := startServing(t, cfg)
	address := s.ClientAddrs()[0].String()
	watch, err := pb.NewWatchClient(connect(t, address)).Watch(t.Context())
	w.Expect(err).NotTo(HaveOccurred())
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("key")}}
	w.Expect(watch.Send(&pb.WatchRequest{RequestUnion: create})).To(Succeed())
	w.Expect(watch.Recv()).To(HaveField("Created", true))

	leak := func() uint64 {
		conn, err := net.Dial("tcp", address)
		w.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() { _ = conn.Close() })
		_, _ = io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n") // it may have been refused
		_, _ = conn.Read(make([]byte, 1000))
		return s.limits.client.Stats().ClosedIdle
	}
	const room = 100
	for s.limits.memory.Allows(room*memlimit.ConnectionBytes, memlimit.Full) {
		s.limits.memory.Add(memlimit.ConnectionBytes)
	}
	for range room {
		leak()
	}
	// A connection can be replaced only after up to 0.6 s of silence. Once the leak has gone on at this rate for a whole round, most are older.
	w.Eventually(leak, "60s", "10ms").Should(BeNumerically(">", room))
	w.Expect(s.limits.client.Stats().Open).To(BeNumerically("<=", room+2*maxSpare))

	for _, url := range []string{"http://" + s.MetricsAddrs()[0].String() + "/readyz", "http://" + s.PeerAddrs()[0].String() + "/version"} {
		w.Expect(http.Get(url)).To(HaveHTTPStatus(http.StatusOK))
	}
	w.Expect([]int{s.limits.metric.Stats().Open, s.limits.peer.Stats().Open}).To(HaveEach(BeNumerically(">", 0)), "they have their own limits")
	puts(t, pb.NewKVClient(connect(t, address)), 1)
	w.Expect(watch.Recv()).To(HaveField("Events", HaveLen(1)), "the oldest and most silent connection has a stream")
}
