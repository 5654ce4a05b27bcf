package tcp_test

import (
	"errors"
	"net"
	"strconv"
	"testing"

	"quoin.dev/pkg/testkit"
	"quoin.dev/proxy/internal/tcp"
)

// TestOwnAddressAtTheStart is CVE-2020-15114: a gateway that is its own member goes in circles until it has no file descriptors left.
func TestOwnAddressAtTheStart(t *testing.T) {
	names := new(dns)
	names.set("other-name", "192.0.2.1", "127.0.0.1")
	for _, tt := range []struct {
		listen, endpoint string
		self             bool
	}{
		{"127.0.0.1", "127.0.0.1", true},
		{"127.0.0.1", "::ffff:127.0.0.1", true},
		{"127.0.0.1", "0.0.0.0", true},
		{"127.0.0.1", "other-name", true},
		{"127.0.0.1", "127.0.0.2", false},
		{"0.0.0.0", "127.0.0.2", true},
		{"0.0.0.0", "other-name", true},
		{"", "127.0.0.1", true},
		{"", "::1", true},
		{"", "::", true},
		{"", "192.0.2.1", false},
	} {
		l, err := net.Listen("tcp", net.JoinHostPort(tt.listen, "0"))
		if err != nil {
			t.Fatal(err)
		}
		endpoint := net.JoinHostPort(tt.endpoint, strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
		_, err = tcp.New(t.Context(), l.(*net.TCPListener), tcp.Options{Endpoints: []string{endpoint}, Resolver: names})
		var self *tcp.SelfError
		if errors.As(err, &self) != tt.self || err != nil && !tt.self {
			t.Errorf("%+v: got %v", tt, err)
		}
		_ = l.Close()
	}
}

// TestOwnAddressLater is CVE-2020-15114 by way of DNS, which changes to the address of the gateway while that runs.
func TestOwnAddressLater(t *testing.T) {
	a, names := serve(t, "a", "127.0.0.1:0"), new(dns)
	const service = "_etcd-client._tcp.example.com"
	names.list(service, &net.SRV{Target: "127.0.0.1.", Port: a.port()})
	address, log, _ := start(t, tcp.Options{Discovery: &tcp.Discovery{Domain: "example.com", Insecure: true}, Resolver: names})
	if got := who(t, address); got != "a" {
		t.Fatalf("reached %q", got)
	}
	own, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	names.list(service, &net.SRV{Target: "127.0.0.1.", Port: uint16(own.Port)})
	testkit.WaitFor(t, "the log says that the endpoint is left out", func() bool { return log.FilterMessageSnippet("points to this gateway").Len() > 0 })
	testkit.WaitFor(t, "no member is reached", func() bool { return who(t, address) == "" })
	names.list(service, &net.SRV{Target: "127.0.0.1.", Port: uint16(own.Port)}, &net.SRV{Target: "127.0.0.1.", Port: a.port()})
	testkit.WaitFor(t, "the member is reached again", func() bool { return who(t, address) == "a" })
	if n := log.FilterMessageSnippet("points to this gateway").Len(); n != 1 {
		t.Errorf("the log says so %d times", n)
	}
}
