//go:build linux

package netfault

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// waitTimeout bounds a wait for an event that must happen. shortTimeout is how long a test watches for one that must not.
const (
	waitTimeout  = 20 * time.Second
	shortTimeout = 300 * time.Millisecond
)

// testNode is a namespace with an address on a bridge, which has its own namespace. Closing their files destroys the namespaces.
type testNode struct {
	name  string
	addr  netip.Addr
	netns *os.File
}

// testNet creates nodes with the given names, and attaches them to a new Net.
func testNet(t *testing.T, names ...string) (*Net, []*testNode) {
	n, nodes, _ := testNetOn(t, names...)
	return n, nodes
}

func testNetOn(t *testing.T, names ...string) (*Net, []*testNode, *testBridge) {
	t.Helper()
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	bridge := newBridge(t)
	n := New()
	t.Cleanup(func() { must(t, n.Close()) })
	var nodes []*testNode
	for i, name := range names {
		node := &testNode{name: name, addr: netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)})}
		node.netns = bridge.plug(t, node.addr)
		must(t, n.Attach(name, node.addr, node.netns))
		nodes = append(nodes, node)
	}
	return n, nodes, bridge
}

// testBridge is a switch in its own namespace.
type testBridge struct {
	handle *netlink.Handle
	link   netlink.Link
	ports  int
}

func newBridge(t *testing.T) *testBridge {
	handle := handleOf(t, newNamespace(t))
	attributes := netlink.NewLinkAttrs()
	attributes.Name = "switch"
	link := &netlink.Bridge{LinkAttrs: attributes}
	must(t, handle.LinkAdd(link))
	must(t, handle.LinkSetUp(link))
	return &testBridge{handle: handle, link: link}
}

// plug creates a namespace with the given address, and connects it to the bridge.
func (b *testBridge) plug(t *testing.T, addr netip.Addr) *os.File {
	t.Helper()
	namespace := newNamespace(t)
	attributes := netlink.NewLinkAttrs()
	b.ports++
	attributes.Name = fmt.Sprint("port", b.ports)
	// Peers cache the MAC address of an IP address, so derive one from the other, as Docker does.
	ip := addr.As4()
	port := &netlink.Veth{
		LinkAttrs: attributes, PeerName: "eth0", PeerNamespace: netlink.NsFd(namespace.Fd()),
		PeerHardwareAddr: append(net.HardwareAddr{2, 0x42}, ip[:]...),
	}
	must(t, b.handle.LinkAdd(port))
	must(t, b.handle.LinkSetMaster(port, b.link))
	must(t, b.handle.LinkSetUp(port))
	t.Cleanup(func() {
		// The port is already deleted if the test has reassigned its address.
		_ = b.handle.LinkDel(port)
	})
	handle := handleOf(t, namespace)
	for _, name := range []string{"lo", "eth0"} {
		link, err := handle.LinkByName(name)
		must(t, err)
		must(t, handle.LinkSetUp(link))
		if name == "eth0" {
			must(t, handle.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(24, 32)}}))
		}
	}
	return namespace
}

// unplug disconnects the newest namespace.
func (b *testBridge) unplug(t *testing.T) {
	port, err := b.handle.LinkByName(fmt.Sprint("port", b.ports))
	must(t, err)
	must(t, b.handle.LinkDel(port))
}

func handleOf(t *testing.T, namespace *os.File) *netlink.Handle {
	t.Helper()
	handle, err := netlink.NewHandleAt(netns.NsHandle(namespace.Fd()), unix.NETLINK_ROUTE)
	must(t, err)
	t.Cleanup(handle.Close)
	return handle
}

// newNamespace creates a network namespace that only the returned file keeps alive.
func newNamespace(t *testing.T) *os.File {
	t.Helper()
	var file *os.File
	must(t, onThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		file, err = os.Open("/proc/thread-self/ns/net")
		return err
	}))
	t.Cleanup(func() { must(t, file.Close()) })
	return file
}

// inside calls f on a thread in a namespace. Sockets that f creates stay in that namespace.
func inside(namespace *os.File, f func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// onThread calls f on a dedicated thread, which exits afterward.
func onThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- f()
	}()
	return <-done
}

func isTimeout(err error) bool {
	var failed net.Error
	return errors.As(err, &failed) && failed.Timeout()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const testPort = 2380

// listen listens on all addresses of a node, as servers do.
func (n *testNode) listen(t *testing.T) net.Listener {
	t.Helper()
	var listener net.Listener
	must(t, inside(n.netns, func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprint(":", testPort))
		return err
	}))
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// dial connects from a node.
func (n *testNode) dial(to *testNode, timeout time.Duration) (net.Conn, error) {
	var conn net.Conn
	err := inside(n.netns, func() (err error) {
		conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(to.addr, testPort).String(), timeout)
		return err
	})
	return conn, err
}

// connEnd is one end of a line-oriented connection.
type connEnd struct {
	t *testing.T
	net.Conn
	lines *bufio.Reader
}

// connect opens a connection between two nodes, and returns both ends.
func connect(t *testing.T, from, to *testNode, listener net.Listener) (*connEnd, *connEnd) {
	t.Helper()
	a, err := from.dial(to, waitTimeout)
	must(t, err)
	must(t, listener.(*net.TCPListener).SetDeadline(time.Now().Add(waitTimeout)))
	b, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return &connEnd{t, a, bufio.NewReader(a)}, &connEnd{t, b, bufio.NewReader(b)}
}

func (e *connEnd) send(text string) {
	e.t.Helper()
	must(e.t, e.SetWriteDeadline(time.Now().Add(waitTimeout)))
	_, err := io.WriteString(e, text+"\n")
	must(e.t, err)
}

// expect reads a line, which must equal text.
func (e *connEnd) expect(text string) {
	e.t.Helper()
	must(e.t, e.SetReadDeadline(time.Now().Add(waitTimeout)))
	if got, err := e.lines.ReadString('\n'); err != nil || got != text+"\n" {
		e.t.Fatalf("heard %d bytes, %v; want %d bytes", len(got), err, len(text)+1)
	}
}

// expectNothing verifies that no data arrives within shortTimeout.
func (e *connEnd) expectNothing() {
	e.t.Helper()
	must(e.t, e.SetReadDeadline(time.Now().Add(shortTimeout)))
	if got, err := e.lines.ReadString('\n'); got != "" || !isTimeout(err) {
		e.t.Fatalf("heard %d bytes, %v; want nothing", len(got), err)
	}
}

// expectReset waits for the connection to be reset.
func (e *connEnd) expectReset() {
	e.t.Helper()
	must(e.t, e.SetReadDeadline(time.Now().Add(waitTimeout)))
	if got, err := e.lines.ReadString('\n'); !errors.Is(err, unix.ECONNRESET) && !errors.Is(err, unix.ECONNABORTED) {
		e.t.Fatalf("heard %q, %v; want a reset", got, err)
	}
}

func affected(t *testing.T, n *Net, from, to *testNode) Count {
	t.Helper()
	count, err := n.Bit(from.name, to.name)
	must(t, err)
	return count
}
