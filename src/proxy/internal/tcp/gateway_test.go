package tcp_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/testkit"
	"quoin.dev/proxy/internal/tcp"
)

// deadline is far beyond what any step takes.
const deadline = 10 * time.Second

// server answers each connection with its name, then with what it is sent.
type server struct {
	net.Listener
	name string
}

func serve(t *testing.T, name, address string) *server {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	s := &server{l, name}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.WriteString(conn, name+"\n")
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	return s
}

func (s *server) address() string { return s.Addr().String() }
func (s *server) port() uint16    { return s.Addr().(*net.TCPAddr).AddrPort().Port() }

// dns is a resolver whose records a test changes. What it does not know it takes for an address.
type dns struct {
	mu    sync.Mutex
	hosts map[string][]string
	srv   map[string][]*net.SRV
}

func (d *dns) set(host string, addrs ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hosts == nil {
		d.hosts = map[string][]string{}
	}
	d.hosts[host] = addrs
}

func (d *dns) list(service string, records ...*net.SRV) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.srv == nil {
		d.srv = map[string][]*net.SRV{}
	}
	d.srv[service] = records
}

func (d *dns) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	records := d.srv["_"+service+"._"+proto+"."+name]
	if len(records) == 0 {
		return "", nil, errors.New("no such host")
	}
	return "", records, nil
}

func (d *dns) LookupNetIP(_ context.Context, _, host string) (all []netip.Addr, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	texts, known := d.hosts[host]
	if !known {
		texts = []string{host}
	}
	for _, text := range texts {
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return nil, err
		}
		all = append(all, addr)
	}
	return all, nil
}

// start runs a gateway until the test ends, and returns its address, its log, and what stops it and waits for that.
func start(t *testing.T, o tcp.Options) (address string, log *observer.ObservedLogs, stop func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	core, log := observer.New(zapcore.DebugLevel)
	o.Logger = zap.New(core)
	if o.RetryDelay == 0 {
		o.RetryDelay = 20 * time.Millisecond
	}
	g, err := tcp.New(t.Context(), l.(*net.TCPListener), o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		g.Run(ctx)
	}()
	stop = func() {
		cancel()
		<-ended
	}
	t.Cleanup(stop)
	return l.Addr().String(), log, stop
}

func dial(t *testing.T, address string) *net.TCPConn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(deadline)); err != nil {
		t.Fatal(err)
	}
	return conn.(*net.TCPConn)
}

// line reads up to the end of a line, and not a byte more.
func line(conn net.Conn) (string, error) {
	var text []byte
	for b := make([]byte, 1); ; {
		if _, err := io.ReadFull(conn, b); err != nil {
			return string(text), err
		}
		if b[0] == '\n' {
			return string(text), nil
		}
		text = append(text, b[0])
	}
}

// who returns the name of the server that a new connection reaches, "" if there is none.
func who(t *testing.T, address string) string {
	t.Helper()
	conn := dial(t, address)
	defer conn.Close()
	name, _ := line(conn)
	return name
}

// TestHalfClosed: a client may end what it sends and still wait for the answer.
func TestHalfClosed(t *testing.T) {
	address, _, _ := start(t, tcp.Options{Endpoints: []string{"http://" + serve(t, "a", "127.0.0.1:0").address() + "/"}})
	conn := dial(t, address)
	sent := strings.Repeat("0123456789abcdef", 1<<17)
	go func() {
		_, _ = io.WriteString(conn, sent)
		_ = conn.CloseWrite()
	}()
	if got, err := io.ReadAll(conn); err != nil || string(got) != "a\n"+sent {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

// TestReset: what a member has broken off does not look complete to its client.
func TestReset(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				if _, err := line(conn); err == nil { // no check of the gateway
					_ = conn.(*net.TCPConn).SetLinger(0)
				}
				_ = conn.Close()
			}()
		}
	}()
	address, _, _ := start(t, tcp.Options{Endpoints: []string{l.Addr().String()}})
	conn := dial(t, address)
	if _, err := io.WriteString(conn, "request\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v", err)
	}
}

func TestDeadMemberIsLeftOutUntilItIsBack(t *testing.T) {
	a, b := serve(t, "a", "127.0.0.1:0"), serve(t, "b", "127.0.0.1:0")
	address, log, _ := start(t, tcp.Options{Endpoints: []string{a.address(), b.address()}})
	seen := map[string]bool{}
	testkit.WaitFor(t, "both members are used", func() bool {
		seen[who(t, address)] = true
		return seen["a"] && seen["b"]
	})
	_ = a.Close()
	for range 5 {
		if got := who(t, address); got != "b" {
			t.Fatalf("reached %q", got)
		}
	}
	testkit.WaitFor(t, "the log says that a member is left out", func() bool { return log.FilterMessageSnippet("endpoint is unavailable").Len() == 1 })
	serve(t, "a again", a.address())
	testkit.WaitFor(t, "the member is used again", func() bool { return who(t, address) == "a again" })
	if log.FilterMessageSnippet("available again").Len() != 1 {
		t.Errorf("the log is %v", log.All())
	}
}

// TestLastResort: when all members have failed they are tried all the same, whatever the retry delay is.
func TestLastResort(t *testing.T) {
	a := serve(t, "a", "127.0.0.1:0")
	_ = a.Close()
	address, _, _ := start(t, tcp.Options{Endpoints: []string{a.address()}, RetryDelay: time.Hour})
	if got := who(t, address); got != "" {
		t.Fatalf("reached %q", got)
	}
	serve(t, "a", a.address())
	if got := who(t, address); got != "a" {
		t.Errorf("reached %q", got)
	}
}

// TestAllMembersAreReplaced is etcd#8132 and etcd#14354: the gateway knew only the members that there were at its start.
func TestAllMembersAreReplaced(t *testing.T) {
	const service = "_etcd-client._tcp.example.com"
	record := func(s *server) *net.SRV { return &net.SRV{Target: "127.0.0.1.", Port: s.port()} }
	old, names := []*server{serve(t, "a1", "127.0.0.1:0"), serve(t, "b1", "127.0.0.1:0"), serve(t, "c1", "127.0.0.1:0")}, new(dns)
	names.list(service, record(old[0]), record(old[1]), record(old[2]))
	address, _, _ := start(t, tcp.Options{Discovery: &tcp.Discovery{Domain: "example.com", Insecure: true}, Resolver: names})
	for i, name := range []string{"a2", "b2", "c2"} {
		_ = old[i].Close()
		old[i] = serve(t, name, "127.0.0.1:0")
		names.list(service, record(old[0]), record(old[1]), record(old[2]))
		if got := who(t, address); got == "" {
			t.Errorf("while %s replaces its member, no member is reached", name)
		}
	}
	seen := map[string]bool{}
	testkit.WaitFor(t, "all new members are used", func() bool {
		seen[who(t, address)] = true
		return seen["a2"] && seen["b2"] && seen["c2"]
	})
}

// TestClusterMoves: a name that leads elsewhere is followed by the first connection that needs it, without waiting for the next round.
func TestClusterMoves(t *testing.T) {
	a, names := serve(t, "a", "127.0.0.1:0"), new(dns)
	names.set("cluster", "127.0.0.1")
	address, _, _ := start(t, tcp.Options{Endpoints: []string{"cluster:" + strconv.Itoa(int(a.port()))}, Resolver: names, RetryDelay: time.Minute})
	if got := who(t, address); got != "a" {
		t.Fatalf("reached %q", got)
	}
	_ = a.Close()
	b, err := net.Listen("tcp", "127.0.0.2:"+strconv.Itoa(int(a.port())))
	if err != nil {
		t.Skip("this system has one loopback address: ", err)
	}
	_ = b.Close()
	serve(t, "b", b.Addr().String())
	names.set("cluster", "127.0.0.2")
	testkit.WaitFor(t, "the member at the new address is reached", func() bool { return who(t, address) == "b" })
}

// TestNameWithAnUnusedAddress: localhost is ::1 as well, where few members listen.
func TestNameWithAnUnusedAddress(t *testing.T) {
	a, names := serve(t, "a", "127.0.0.1:0"), new(dns)
	names.set("localhost", "::1", "127.0.0.1")
	address, log, _ := start(t, tcp.Options{Endpoints: []string{"localhost:" + strconv.Itoa(int(a.port()))}, Resolver: names, RetryDelay: time.Hour})
	for range 3 {
		if got := who(t, address); got != "a" {
			t.Errorf("reached %q", got)
		}
	}
	if warnings := log.FilterLevelExact(zapcore.WarnLevel); warnings.Len() > 0 {
		t.Errorf("the log warns: %v", warnings.All())
	}
}

func TestPriorities(t *testing.T) {
	first, second, names := serve(t, "first", "127.0.0.1:0"), serve(t, "second", "127.0.0.1:0"), new(dns)
	names.list("_etcd-client-x._tcp.example.com",
		&net.SRV{Target: "127.0.0.1.", Port: second.port(), Priority: 2}, &net.SRV{Target: "127.0.0.1.", Port: first.port(), Priority: 1})
	address, _, _ := start(t, tcp.Options{Discovery: &tcp.Discovery{Domain: "example.com", Name: "x", Insecure: true}, Resolver: names})
	for range 5 {
		if got := who(t, address); got != "first" {
			t.Fatalf("reached %q", got)
		}
	}
	_ = first.Close()
	if got := who(t, address); got != "second" {
		t.Errorf("reached %q", got)
	}
}

// TestNoGoroutineIsLeft: not by clients that leave in order, and not by those that do not.
func TestNoGoroutineIsLeft(t *testing.T) {
	address, _, _ := start(t, tcp.Options{Endpoints: []string{serve(t, "a", "127.0.0.1:0").address()}, RetryDelay: time.Hour})
	if got := who(t, address); got != "a" {
		t.Fatalf("reached %q", got)
	}
	before := runtime.NumGoroutine()
	for i := range 50 {
		conn := dial(t, address)
		if i%2 == 0 {
			_, _ = io.WriteString(conn, "request")
			_ = conn.SetLinger(0)
		}
		_ = conn.Close()
	}
	testkit.WaitFor(t, "the goroutines of all connections have ended", func() bool { return runtime.NumGoroutine() <= before })
}

func TestTooManyConnections(t *testing.T) {
	address, log, _ := start(t, tcp.Options{Endpoints: []string{serve(t, "a", "127.0.0.1:0").address()}, MaxConnections: 1})
	first := dial(t, address)
	if name, err := line(first); err != nil || name != "a" {
		t.Fatalf("got %q, %v", name, err)
	}
	if got := who(t, address); got != "" {
		t.Errorf("a second connection reached %q", got)
	}
	if log.FilterMessageSnippet("connection limit reached").Len() != 1 {
		t.Errorf("the log is %v", log.All())
	}
	_ = first.Close()
	testkit.WaitFor(t, "there is room again", func() bool { return who(t, address) == "a" })
}

// TestStop: a request that is under way gets its answer, and connections that nobody uses end at once.
func TestStop(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	requests := make(chan net.Conn, 2)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				if _, err := line(conn); err == nil {
					requests <- conn
				}
			}()
		}
	}()
	address, _, stop := start(t, tcp.Options{Endpoints: []string{l.Addr().String()}})
	client := dial(t, address)
	_, _ = io.WriteString(client, "request\n")
	member := <-requests
	stopped := make(chan struct{})
	go func() {
		stop()
		close(stopped)
	}()
	testkit.WaitFor(t, "the gateway listens no more", func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
	_, _ = io.WriteString(member, "answer\n")
	if got, err := line(client); err != nil || got != "answer" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := line(client); !errors.Is(err, io.EOF) {
		t.Errorf("the connection ended with %v", err)
	}
	select {
	case <-stopped:
	case <-time.After(deadline):
		t.Error("the gateway has not stopped")
	}
}

// TestStopDoesNotWaitForABusyClient: neither for one that does not read.
func TestStopDoesNotWaitForABusyClient(t *testing.T) {
	address, _, stop := start(t, tcp.Options{Endpoints: []string{serve(t, "a", "127.0.0.1:0").address()}, DrainTimeout: 50 * time.Millisecond})
	full := dial(t, address)
	if err := full.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	for block := make([]byte, 1<<20); ; {
		if _, err := full.Write(block); err != nil {
			break // every buffer on the way is full
		}
	}
	began := time.Now()
	stop()
	if took := time.Since(began); took > deadline/2 {
		t.Errorf("the stop took %s", took)
	}
}

func TestMistakes(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for want, o := range map[string]tcp.Options{
		"no endpoints found":   {Discovery: &tcp.Discovery{Domain: "example.com"}, Resolver: new(dns)},
		"no such host":         {Discovery: &tcp.Discovery{Domain: "example.com"}, Resolver: new(dns)},
		"expected host:port":   {Endpoints: []string{"localhost"}},
		"expected host:port, ": {Endpoints: []string{"localhost:0"}},
		`"unix://x"`:           {Endpoints: []string{"unix://x"}},
	} {
		if _, err := tcp.New(t.Context(), l.(*net.TCPListener), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
