package tcp_test

import (
	"io"
	"net"
	"testing"
	"time"

	"quoin.dev/proxy/internal/tcp"
)

const (
	http2Greeting = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x06\x04\x00\x00\x00\x00\x00" + "\x00\x02\x00\x00\x00\x00"
	tlsGreeting   = "\x16\x03\x01\x00\x05hello"
)

// paused accepts one connection and never responds, like the kernel of a stopped process. It reports what it was sent.
func paused(t *testing.T) (address string, received <-chan string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	all := make(chan string, 1)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			data, _ := io.ReadAll(conn)
			_ = conn.Close()
			if len(data) > 0 { // not a health check
				all <- string(data)
				return
			}
		}
	}()
	return l.Addr().String(), all
}

func TestHandshakeLeavesAPausedMember(t *testing.T) {
	t.Parallel()
	for name, greeting := range map[string]string{"HTTP/2": http2Greeting, "TLS": tlsGreeting} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first, received := paused(t)
			address, _, _ := start(t, tcp.Options{Endpoints: []string{first, serve(t, "b", "127.0.0.1:0").address()}, RetryDelay: time.Hour})
			conn := dial(t, address)
			sent := greeting + "a write"
			if _, err := io.WriteString(conn, sent); err != nil {
				t.Fatal(err)
			}
			got := make([]byte, len("b\n"+sent))
			if _, err := io.ReadFull(conn, got); err != nil || string(got) != "b\n"+sent {
				t.Fatalf("got %q, %v", got, err)
			}
			if got := <-received; got != greeting {
				t.Errorf("the paused member was sent %q, want only the handshake", got)
			}
		})
	}
}

func TestRequestIsSentToOneMemberOnly(t *testing.T) {
	t.Parallel()
	first, received := paused(t)
	address, _, _ := start(t, tcp.Options{Endpoints: []string{first, serve(t, "b", "127.0.0.1:0").address()}, RetryDelay: time.Hour})
	const request = "POST /v3/kv/put HTTP/1.1\r\n\r\n"
	conn := dial(t, address)
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	if err := conn.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(conn); len(got) > 0 || err != nil || <-received != request {
		t.Errorf("got %q, %v", got, err)
	}
}
