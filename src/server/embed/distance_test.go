package embed

import (
	"io"
	"net"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/net/http2"
)

// The connection's window bounds what a distant client sends in a round trip, and the stream's what it sends before it is admitted.
func TestOnlyTheStreamWindowIsSmall(t *testing.T) {
	t.Parallel()
	w, cfg := NewWithT(t), settings(t)
	cfg.Limits.MemoryBudgetBytes = 1 << 30
	conn, err := net.Dial("tcp", startServing(t, cfg).ClientAddrs()[0].String())
	w.Expect(err).NotTo(HaveOccurred())
	defer conn.Close()
	w.Expect(conn.SetDeadline(time.Now().Add(time.Minute))).To(Succeed())
	w.Expect(io.WriteString(conn, http2.ClientPreface)).Error().NotTo(HaveOccurred())
	frames := http2.NewFramer(conn, conn)
	w.Expect(frames.WriteSettings()).To(Succeed())

	first, err := frames.ReadFrame()
	w.Expect(err).NotTo(HaveOccurred())
	streamBytes, _ := first.(*http2.SettingsFrame).Value(http2.SettingInitialWindowSize)
	w.Expect(streamBytes).To(BeEquivalentTo(64 << 10))
	w.Expect(frames.ReadFrame()).To(HaveField("Increment", BeNumerically(">=", 16<<20)), "etcd's window grows to 16 MiB")
}
