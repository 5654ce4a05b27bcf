package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3rpc/rpctypes"
	"quoin.dev/pkg/rare"
	"quoin.dev/server/member"
)

// checkResponsive fails if a member's own disk delays its clients.
const checkResponsive = "responsive"

var rareWindowExceeded = rare.New("sim: a member with a frozen disk served more writes than raft's window holds")

// localClient has one endpoint, whose disk is frozen. It retries nothing, and its streams must last throughout.
type localClient struct {
	keyWriter
	through *machine
	others  []*machine
	// early means that the last event began before the member could ask for a feed. If the leader then truncates entries that it has not
	// sent, the member waits for its disk, as documented. That sets excused, and ends the requests. So does the truncation of an entry
	// that the member has rejected because appends were reordered.
	early, excused bool

	conn     *grpc.ClientConn
	kv       pb.KVClient
	lease    int64
	renewals pb.Lease_LeaseKeepAliveClient
	events   pb.Watch_WatchClient
	ctx      context.Context
	cancel   context.CancelFunc
}

// localEvents happen between the requests of a localClient. Each returns once a member with a healthy disk would serve again.
var localEvents = []func(*localClient){
	(*localClient).awaitStall,
	(*localClient).moveLeader,
	(*localClient).resetConnections,
	(*localClient).restartPeer,
	(*localClient).maintain,
	(*localClient).fillWindow,
}

// expectResponsive freezes the disk of one member, and sends requests through it. The member must then catch up without a snapshot.
func (l keyWriter) expectResponsive() bool {
	victims, others := l.choose(anyOf("leader", "follower"), true)
	m, stalled := victims[0], frozen(anyScope())
	c := &localClient{keyWriter: l, through: m, others: others}
	c.ctx, c.cancel = context.WithCancel(metadata.AppendToOutgoingContext(context.Background(), rpctypes.MetadataRedirectKey, "true"))
	defer c.cancel()
	if !l.expectServed(l.members()) {
		return false
	}
	if rand.IntN(2) == 0 { // appends are then in flight during the events
		defer repeat(l.setup.stretch(100*time.Millisecond), func() { _ = l.writeOnce(anyOf(others...)) })()
	}
	l.logAll("freezing the %v of %s", stalled, m.name)
	snapshots, end := len(m.disk.received), m.disk.stall(stalled)
	firstReceipt := l.now() + m.config().Raft.HeartbeatInterval
	c.connect()
	if l.setup.Authenticates() {
		c.expect("a login", c.login)
	}
	c.expect("new streams", c.openStreams)
	c.send(1 + rand.IntN(8))
	for range 1 + rand.IntN(4) {
		if !c.ended() {
			c.early = l.now() < firstReceipt
			anyOf(localEvents...)(c)
			c.send(1 + rand.IntN(8))
		}
	}
	l.logAll("thawing the disk of %s", m.name)
	end()
	c.send(8)
	if l.expectServed(l.members()) && len(m.disk.received) > snapshots && !c.excused {
		l.violation(checkResponsive, "expected %s to need no snapshot after its disk was frozen, found that it received one", m.name)
	}
	return !l.failed()
}

func (c *localClient) connect() {
	conn, err := grpc.NewClient("passthrough:///"+c.through.target().Endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry(), grpc.WithDisableServiceConfig(),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return c.network.dial(ctx, clientHost, address)
		}))
	must(err)
	context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	c.conn, c.kv = conn, pb.NewKVClient(conn)
}

func (c *localClient) openStreams() error {
	granted, err := pb.NewLeaseClient(c.conn).LeaseGrant(c.ctx, longLease())
	if err != nil {
		return err
	}
	c.lease = granted.ID
	if c.renewals, err = pb.NewLeaseClient(c.conn).LeaseKeepAlive(c.ctx); err != nil {
		return err
	}
	if c.events, err = pb.NewWatchClient(c.conn).Watch(c.ctx); err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(keyPrefix), RangeEnd: []byte(keyPrefix + "~")}
	if err := c.events.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return err
	}
	_, err = c.events.Recv()
	return err
}

// promptly is how long a request may take. It allows for a leader transfer, but is shorter than most election timeouts.
func (c *localClient) promptly() time.Duration {
	return 3*c.through.config().Raft.HeartbeatInterval + 10*c.setup.commitTime()
}

// expect verifies that a request succeeds promptly.
func (c *localClient) expect(what string, send func() error) {
	if c.ended() {
		return
	}
	c.responsiveRequests++
	limit := c.promptly()
	timeout := time.AfterFunc(limit, c.cancel)
	if err := send(); !timeout.Stop() || err != nil {
		if c.excused = (c.early || c.setup.Reorder) && c.needsSnapshot(); c.excused {
			c.logAll("%s has missed entries that the leader no longer has in memory", c.through.name)
			return
		}
		c.violation(checkResponsive, "expected %s through %s to succeed within %v despite its disk, found at %v: %v",
			what, c.through.name, limit, c.now(), err)
	}
}

func (c *localClient) ended() bool { return c.failed() || c.excused }

// needsSnapshot reports whether a leader has found the member to be behind its log in memory.
func (c *localClient) needsSnapshot() (needs bool) {
	if !c.through.isRunning() {
		return false
	}
	id := c.through.process.member.ID
	for _, other := range c.others {
		_ = other.call(func(_ context.Context, running *member.Member) error { // a member that is down does not lead
			needs = needs || running.Node.Status().Progress[id].State == tracker.StateSnapshot
			return nil
		})
	}
	return needs
}

// send makes a few rounds of requests of each kind.
func (c *localClient) send(rounds int) {
	for range rounds {
		key := c.newKey()
		c.expect("a put", func() error { return c.put(key) })
		c.expect("a watch", func() error { return c.awaitEvent(key) })
		c.expect("a linearizable get", func() error { return c.get(key) })
		c.expect("a lease renewal", c.renew)
		c.sleep(rand.N(anyOf(1, 200*time.Millisecond)))
	}
}

func (c *localClient) put(key string) error {
	_, err := c.kv.Put(c.ctx, &pb.PutRequest{Key: []byte(key)})
	if err == nil {
		c.written[key] = true
	}
	return err
}

func (c *localClient) get(key string) error {
	response, err := c.kv.Range(c.ctx, &pb.RangeRequest{Key: []byte(key)})
	if err == nil && response.Count != 1 {
		return fmt.Errorf("it lacks the acknowledged write %s", key)
	}
	return err
}

func (c *localClient) awaitEvent(key string) error {
	for {
		response, err := c.events.Recv()
		if err != nil {
			return err
		}
		if response.Canceled {
			return fmt.Errorf("it was canceled: %v", response)
		}
		for _, event := range response.Events {
			if string(event.Kv.Key) == key {
				return nil
			}
		}
	}
}

func (c *localClient) renew() error {
	if err := c.renewals.Send(&pb.LeaseKeepAliveRequest{ID: c.lease}); err != nil {
		return err
	}
	response, err := c.renewals.Recv()
	if err == nil && response.TTL <= 0 {
		return errors.New("the lease has expired")
	}
	return err
}

// awaitStall sends requests until the member has had time to report its disk, and to give up leadership.
func (c *localClient) awaitStall() {
	c.logAll("waiting for the stall to be detected")
	timeout := c.through.config().Raft.ElectionTimeout
	for end := c.now() + anyOf(2*timeout, 4*timeout, c.through.config().RequestTimeout()); c.now() < end && !c.ended(); {
		c.send(1)
		time.Sleep(around(timeout / 3))
	}
}

func (c *localClient) moveLeader() {
	c.logAll("moving leadership")
	c.makeLeader(anyOf(c.others...))
}

func (c *localClient) resetConnections() {
	c.logAll("resetting the connections of %s", c.through.name)
	for _, other := range shuffled(c.others)[:1+rand.IntN(len(c.others))] {
		c.network.Break(c.through.host, other.host)
	}
	c.sleep(reconnectTime)
}

// reconnectTime is more than members need to restore their connections. Until then they drop messages, whatever their disks do.
const reconnectTime = time.Second

func (c *localClient) restartPeer() {
	peer, fault := anyOf(c.others...), anyOf("kill", "restart", "power-cut")
	c.logAll("%s of %s", fault, peer.name)
	injectAll(fault, []*machine{peer}, injection{duration: rand.N(2 * time.Second)})
	c.awaitServing(c.others)
	c.sleep(reconnectTime)
}

// maintain starts work that needs the disk.
func (c *localClient) maintain() {
	c.logAll("compacting and defragmenting %s", c.through.name)
	c.expect("a compaction", func() error {
		_, err := c.kv.Compact(c.ctx, &pb.CompactionRequest{Revision: c.through.status().Revision})
		if errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return nil // the members compact on their own
		}
		return err
	})
	go defragment(c.through, injection{})
}

// fillWindow sometimes makes more appends than a leader sends without an acknowledgement. That costs much CPU time.
func (c *localClient) fillWindow() {
	const raftWindow = 512
	if c.setup.slow() || c.setup.QuotaMode || rand.IntN(3) > 0 {
		return
	}
	c.logAll("filling the window of %s", c.through.name)
	for range raftWindow + 10 {
		c.expect("a delete", func() error {
			_, err := c.kv.DeleteRange(c.ctx, &pb.DeleteRangeRequest{Key: []byte("absent")})
			return err
		})
	}
	rareWindowExceeded.ReachIf(!c.ended())
}
