package peerhttp

import (
	"context"
	"net"
	"net/url"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/server/config"
)

// With gate SetMemberLocalAddr, others are called from the first address among the peer URLs.
func TestAddressToCallFrom(t *testing.T) {
	for advertised, want := range map[string]string{
		"http://10.0.0.1:2380":            "10.0.0.1:0",
		"http://[2001:db8::1]:2380":       "[2001:db8::1]:0",
		"http://[fe80::1%25eth0]:2380":    "[fe80::1%eth0]:0",
		"http://name.test:2380":           "",
		"http://0.0.0.0:2380":             "",
		"http://[::]:1 http://10.0.0.2:1": "10.0.0.2:0",
	} {
		cfg := config.Default()
		cfg.Features = config.Features{config.FeatureSetMemberLocalAddr: true}
		cfg.Cluster.InitialAdvertisePeerURLs = nil
		for _, text := range strings.Fields(advertised) {
			u, err := url.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			cfg.Cluster.InitialAdvertisePeerURLs = append(cfg.Cluster.InitialAdvertisePeerURLs, *u)
		}
		got := ""
		if from := NewDialer(cfg, zap.NewNop()).from; from != nil {
			got = from.String()
		}
		if got != want {
			t.Errorf("%s: called from %q, want %q", advertised, got, want)
		}
	}
}

// With the gate a member calls others from the address that they know it by.
func TestCallsComeFromTheAdvertisedAddress(t *testing.T) {
	t.Chdir(t.TempDir()) // On macOS, an absolute path may be too long for a socket.
	for _, tt := range []struct {
		gate      bool
		advertise string
		want      string
	}{
		{true, "127.0.0.1:1", "127.0.0.1"},
		{true, "localhost:1", ""},
		{true, "0.0.0.0:1", ""},
		{false, "127.0.0.1:1", ""},
	} {
		cfg := config.Default()
		cfg.Cluster.InitialAdvertisePeerURLs = []url.URL{{Scheme: "http", Host: tt.advertise}}
		cfg.Features = config.Features{config.FeatureSetMemberLocalAddr: tt.gate}
		d := NewDialer(cfg, zap.NewNop())
		if tt.want == "" {
			NewWithT(t).Expect(d.from).To(BeNil(), tt.advertise)
			continue
		}
		w := NewWithT(t)
		w.Expect(d.from.(*net.TCPAddr).IP.String()).To(Equal(tt.want))
		for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": "socket"} {
			l, err := net.Listen(network, address)
			w.Expect(err).NotTo(HaveOccurred())
			conn, err := d.DialContext(context.Background(), network, l.Addr().String())
			w.Expect(err).NotTo(HaveOccurred())
			if network == "tcp" {
				w.Expect(conn.LocalAddr().(*net.TCPAddr).IP.String()).To(Equal(tt.want))
			}
			w.Expect(conn.Close()).To(Succeed())
			w.Expect(l.Close()).To(Succeed())
		}
	}
}
