package e2e

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/cluster"
)

// supervise gives a member a notification socket, and returns what the member has sent to it.
func supervise(m *cluster.Member) func() []string {
	path := filepath.Join(GinkgoT().TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(socket.Close)
	m.Wrapper = []string{"env", "NOTIFY_SOCKET=" + path}
	var mu sync.Mutex
	var told []string
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := socket.Read(buffer)
			if err != nil {
				return
			}
			mu.Lock()
			told = append(told, string(buffer[:n]))
			mu.Unlock()
		}
	}()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(told)
	}
}

var _ = DescribeTable("units start in turn, at bootstrap and after a full outage", Label("nightly"), func(members int) {
	c := prepare(cluster.Options{Members: members})
	for range 2 {
		for i, m := range c.Members {
			told := supervise(m)
			Expect(m.Launch()).To(Succeed())
			Eventually(told, "60s").Should(ContainElement("READY=1"))
			if i < members/2 {
				Eventually(told, "30s").Should(ContainElement(MatchRegexp("^STATUS=.*too few members run")))
			}
		}
		Expect(connect(c).Put(within(time.Minute), "a", "1")).NotTo(BeNil())
		for _, m := range c.Members {
			Expect(m.Stop()).To(Succeed())
		}
	}
}, Entry("three", 3), Entry("five", 5))

var _ = It("starts units in turn that must set a root password before they serve", Label("nightly"), func() {
	file := filepath.Join(GinkgoT().TempDir(), "password")
	Expect(os.WriteFile(file, []byte("a long root password"), 0o600)).To(Succeed())
	for _, m := range prepare(cluster.Options{Members: 3}).Members {
		told := supervise(m)
		m.Extra = append(m.Extra, "--root-password-file="+file)
		Expect(m.Launch()).To(Succeed())
		Eventually(told, "60s").Should(ContainElement("READY=1"))
	}
})
