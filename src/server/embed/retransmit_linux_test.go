package embed

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"
)

// quickSockets counts this process's sockets on a local port that retransmit in less than Linux's default of 200 ms.
func quickSockets(port int) (count int, err error) {
	open, err := os.ReadDir("/proc/self/fd")
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		local, _ := unix.Getsockname(fd) // most files are no sockets
		if address, ok := local.(*unix.SockaddrInet4); !ok || address.Port != port {
			continue
		}
		if microseconds, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US); err == nil && microseconds <= 20_000 {
			count++
		}
	}
	return count, err
}

func TestOnlyRaftStreamsRetransmitSooner(t *testing.T) {
	if !kernelHasRTOMin(t) {
		t.Skip("the kernel lacks TCP_RTO_MIN_US")
	}
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			w := NewWithT(t)
			listeners := []net.Listener{listenLoopback(t), listenLoopback(t)}
			peerURL := func(i int) string { return fmt.Sprintf("%s://%s", scheme, listeners[i].Addr()) }
			var servers []*Server
			for i, l := range listeners {
				cfg := settings(t)
				cfg.Name, cfg.ListenPeerURLs = fmt.Sprint("m", i), urls(peerURL(i))
				cfg.Cluster.InitialAdvertisePeerURLs = cfg.ListenPeerURLs
				cfg.Cluster.InitialCluster = "m0=" + peerURL(0) + ",m1=" + peerURL(1)
				cfg.Security.PeerTLS.Auto = scheme == "https"
				s, err := StartWith(cfg, Options{Sockets: []net.Listener{l}})
				w.Expect(err).NotTo(HaveOccurred())
				t.Cleanup(s.Stop)
				servers = append(servers, s)
			}
			w.Eventually(servers[0].Serving(), time.Minute).Should(BeClosed())
			const streams = 2 // the peer has other connections too, for its reports
			w.Eventually(quickSockets, time.Minute).WithArguments(listeners[0].Addr().(*net.TCPAddr).Port).Should(Equal(streams))
		})
	}
}

func kernelHasRTOMin(t *testing.T) bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	defer func() { _ = unix.Close(fd) }()
	_, err = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US)
	return err == nil
}
