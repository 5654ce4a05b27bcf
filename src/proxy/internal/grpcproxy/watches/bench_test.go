package watches

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/vtcodec"

	"quoin.dev/proxy/internal/kit"
)

// The proxy under test is a process of its own, so that its memory can be told from that of the clients: this program, or etcd's proxy if
// ETCD names that program.
const (
	benchWatchers = 10_000
	benchConns    = 50
	memberEnv     = "QUOIN_BENCH_MEMBER" // makes this program a proxy of the member at that address
)

func TestMain(m *testing.M) {
	if member := os.Getenv(memberEnv); member != "" {
		serveBench(member)
	}
	os.Exit(m.Run())
}

// BenchmarkWatchers has 10,000 watchers on one key. An operation is one event for all of them.
func BenchmarkWatchers(b *testing.B) {
	for _, streams := range []int{100, benchWatchers} {
		b.Run(fmt.Sprintf("streams=%d", streams), func(b *testing.B) {
			member := kit.StartMember(b, nil).ClientAddrs()[0]
			address, pid := startProxy(b, member.String())
			idle := residentBytes(b, pid)
			c := &counter{reached: make(chan struct{}, 1)}
			c.watch(b, address, streams)
			watching := residentBytes(b, pid)
			kv := pb.NewKVClient(kit.Connect(b, member))
			b.ResetTimer()
			for range b.N {
				c.expect(benchWatchers)
				if _, err := kv.Put(b.Context(), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 100)}); err != nil {
					b.Fatal(err)
				}
				c.wait(b)
			}
			b.ReportMetric(benchWatchers*float64(b.N)/b.Elapsed().Seconds(), "events/s")
			b.ReportMetric(float64(watching-idle)/benchWatchers, "B/watcher")
		})
	}
}

// counter counts messages of all streams. They are not decoded, to leave the processors to the proxy.
type counter struct {
	left    atomic.Int64
	reached chan struct{}
}

func (c *counter) expect(n int64) { c.left.Store(n) }

func (c *counter) wait(b *testing.B) {
	b.Helper()
	select {
	case <-c.reached:
	case <-time.After(2 * kit.Patience):
		b.Fatalf("%d messages are missing", c.left.Load())
	}
}

func (c *counter) watch(b *testing.B, address string, streams int) {
	c.expect(benchWatchers)
	create := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}}
	desc := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	var conns []*grpc.ClientConn
	for range benchConns {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodecV2(deaf{})))
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = conn.Close() })
		conns = append(conns, conn)
	}
	for i := range streams {
		stream, err := conns[i%benchConns].NewStream(b.Context(), desc, pb.Watch_Watch_FullMethodName)
		if err != nil {
			b.Fatal(err)
		}
		go func() {
			for range benchWatchers / streams {
				if stream.SendMsg(create) != nil {
					return
				}
			}
			for stream.RecvMsg(nil) == nil {
				if c.left.Add(-1) == 0 {
					c.reached <- struct{}{}
				}
			}
		}()
	}
	c.wait(b)
}

// deaf is a codec that decodes nothing.
type deaf struct{ vtcodec.Codec }

func (deaf) Unmarshal(mem.BufferSlice, any) error { return nil }

// startProxy returns the address and the process of a proxy.
func startProxy(b *testing.B, member string) (address string, pid int) {
	b.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), memberEnv+"="+member)
	if etcd := os.Getenv("ETCD"); etcd != "" {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		address = l.Addr().String()
		_ = l.Close()
		cmd = exec.CommandContext(ctx, etcd, "grpc-proxy", "start", "--endpoints="+member, "--listen-addr="+address, "--data-dir="+b.TempDir())
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
	})
	if address == "" {
		line, err := bufio.NewReader(out).ReadString('\n')
		if err != nil {
			b.Fatal(err)
		}
		address = strings.TrimSpace(line)
	}
	testkit.WaitFor(b, "the proxy listens", func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
	return address, cmd.Process.Pid
}

// serveBench is the process of the proxy. It ends with the benchmark.
func serveBench(member string) {
	fail := func(err error) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	conn, err := grpc.NewClient(member, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodecV2(vtcodec.Codec{})))
	if err != nil {
		fail(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fail(err)
	}
	g := grpc.NewServer(grpc.ForceServerCodecV2(vtcodec.Codec{}))
	pb.RegisterWatchServer(g, New(Options{Watch: pb.NewWatchClient(conn), KV: pb.NewKVClient(conn)}))
	fmt.Println(l.Addr())
	fail(g.Serve(l))
}

// residentBytes is how much memory of a process is its own.
func residentBytes(b *testing.B, pid int) int64 {
	b.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		b.Skip("no /proc: ", err)
	}
	var kb int64
	_, after, _ := strings.Cut(string(status), "RssAnon:")
	if _, err := fmt.Sscan(after, &kb); err != nil {
		b.Fatal(err)
	}
	return kb << 10
}
