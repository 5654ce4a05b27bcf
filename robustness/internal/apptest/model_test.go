package apptest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
)

// model stands in for the members and the relays, on the clock of a synctest bubble. It reports to a Checker what they would.
type model struct {
	pb.KVClient // for the lab's rewrites; only Range and Put exist
	checker     *clientcheck.Checker

	mu                  sync.Mutex // guards the fields below, and those of connections and streams
	revision, compacted int64
	keys                map[string]*mvccpb.KeyValue
	history             []*mvccpb.Event
	leases              map[int64]*modelLease
	conns               map[*modelConn]bool
	serial              int
	fault               modelFault
	hits                int           // of the active fault
	changed             chan struct{} // closed and replaced when the fault changes or a connection breaks
}

type modelLease struct {
	ttl, deadline time.Duration
}

// modelFault is the effect of the active fault.
type modelFault struct {
	down, noQuorum, noWatches, noSpace bool
	// drops has the requests whose next response is lost.
	drops []clientcheck.Request
	// silent means that new connections are dead too.
	silent bool
	// lease is the one whose renewals stall, and key the one whose puts do.
	lease int64
	key   string
}

type modelConn struct {
	id, client     int
	silent, closed bool
	streams        map[uint32]*modelStream
}

// modelStream is a watch.
type modelStream struct {
	request *pb.WatchCreateRequest
	wake    chan struct{}
}

var (
	errUnavailable = errors.New("connection refused or reset")
	errTimeout     = errors.New("deadline exceeded")
	errNoSpace     = errors.New("etcdserver: mvcc: database space exceeded")
	errNoLease     = errors.New("etcdserver: requested lease not found")
)

// sinceEpoch is the time in a bubble.
func sinceEpoch() time.Duration { return time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)) }

func newModel(checker *clientcheck.Checker) *model {
	return &model{
		checker: checker, revision: 1, keys: map[string]*mvccpb.KeyValue{}, leases: map[int64]*modelLease{},
		conns: map[*modelConn]bool{}, changed: make(chan struct{}),
	}
}

func (m *model) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *model) announce() {
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *model) emit(n *modelConn, e relay.Event) {
	if !n.closed {
		e.Conn, e.Client, e.Member = n.id, n.client, "m0"
		m.checker.Observe(e)
	}
}

func (m *model) open(client int) *modelConn {
	m.serial++
	n := &modelConn{id: m.serial, client: client, streams: map[uint32]*modelStream{}}
	m.conns[n] = true
	m.emit(n, relay.Event{Kind: relay.Opened})
	if m.fault.silent {
		m.silence(n)
	}
	return n
}

func (m *model) silence(n *modelConn) {
	m.hits++
	n.silent = true
	m.emit(n, relay.Event{Kind: relay.Silenced})
}

func (m *model) close(n *modelConn, byClient bool) {
	m.emit(n, relay.Event{Kind: relay.Closed, ByClient: byClient})
	n.closed = true
	delete(m.conns, n)
	if !byClient {
		m.announce()
	}
}

// reset breaks connections. A dead one does not learn of that.
func (m *model) reset(which func(*modelConn) bool) {
	for n := range m.conns {
		if !n.silent && which(n) {
			m.hits++
			m.close(n, false)
		}
	}
}

func inRange(key string, start, end []byte) bool {
	if len(end) == 0 {
		return key == string(start)
	}
	return string(start) <= key && (string(end) == "\x00" || key < string(end))
}

func (m *model) commit(kind mvccpb.Event_EventType, kv *mvccpb.KeyValue) {
	m.revision++
	kv.ModRevision = m.revision
	e := &mvccpb.Event{Type: kind, Kv: kv}
	m.history = append(m.history, e)
	m.checker.Commit(0, []*mvccpb.Event{e})
	for n := range m.conns {
		for _, s := range n.streams {
			if inRange(string(kv.Key), s.request.Key, s.request.RangeEnd) && len(s.wake) == 0 {
				s.wake <- struct{}{}
			}
		}
	}
}

func (m *model) put(r *pb.PutRequest) error {
	kv := &mvccpb.KeyValue{Key: r.Key, Value: r.Value, Lease: r.Lease, CreateRevision: m.revision + 1}
	if old := m.keys[string(r.Key)]; old != nil {
		kv.CreateRevision = old.CreateRevision
		if r.IgnoreValue {
			kv.Value, kv.Lease = old.Value, old.Lease
		}
	}
	if kv.Lease != 0 && m.leases[kv.Lease] == nil {
		return errNoLease
	}
	m.keys[string(r.Key)] = kv
	m.commit(mvccpb.PUT, kv)
	return nil
}

// list returns keys in the order of their creation.
func (m *model) list(r *pb.RangeRequest) *pb.RangeResponse {
	response := &pb.RangeResponse{Header: m.header()}
	for key, kv := range m.keys {
		if inRange(key, r.Key, r.RangeEnd) {
			response.Kvs = append(response.Kvs, kv)
		}
	}
	slices.SortFunc(response.Kvs, func(a, b *mvccpb.KeyValue) int { return int(a.CreateRevision - b.CreateRevision) })
	return response
}

func (m *model) header() *pb.ResponseHeader { return &pb.ResponseHeader{Revision: m.revision} }

func (m *model) revoke(id int64) {
	delete(m.leases, id)
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if m.keys[key].Lease == id {
			delete(m.keys, key)
			m.commit(mvccpb.DELETE, &mvccpb.KeyValue{Key: []byte(key)})
		}
	}
}

// expireLeases runs until ctx is done. As in etcd, a new leader gives every lease its full TTL.
func (m *model) expireLeases(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(time.Second / 2) {
		m.locked(func() {
			for id, l := range m.leases {
				if m.fault.down || m.fault.noQuorum {
					l.deadline = sinceEpoch() + l.ttl
				} else if sinceEpoch() > l.deadline {
					m.revoke(id)
				}
			}
		})
	}
}

// apply executes a request. A transaction has one comparison and one put.
func (m *model) apply(request proto.Message) (proto.Message, error) {
	if m.fault.noSpace && isWrite(request) {
		m.hits++
		return nil, errNoSpace
	}
	switch r := request.(type) {
	case *pb.PutRequest:
		err := m.put(r)
		return &pb.PutResponse{Header: m.header()}, err
	case *pb.TxnRequest:
		c, kv := r.Compare[0], m.keys[string(r.Compare[0].Key)]
		if c.Target == pb.Compare_MOD && kv.GetModRevision() != c.GetModRevision() || c.Target == pb.Compare_CREATE && kv.GetCreateRevision() != c.GetCreateRevision() {
			return &pb.TxnResponse{Header: m.header()}, nil
		}
		err := m.put(r.Success[0].GetRequestPut())
		return &pb.TxnResponse{Header: m.header(), Succeeded: true, Responses: []*pb.ResponseOp{{}}}, err
	case *pb.LeaseGrantRequest:
		m.serial++
		id, ttl := 0x694d0000+int64(m.serial), time.Duration(r.TTL)*time.Second
		m.leases[id] = &modelLease{ttl: ttl, deadline: sinceEpoch() + ttl}
		return &pb.LeaseGrantResponse{ID: id, TTL: r.TTL}, nil
	case *pb.LeaseKeepAliveRequest:
		l := m.leases[r.ID]
		if l == nil {
			return &pb.LeaseKeepAliveResponse{ID: r.ID}, nil
		}
		l.deadline = sinceEpoch() + l.ttl
		return &pb.LeaseKeepAliveResponse{ID: r.ID, TTL: int64(l.ttl / time.Second)}, nil
	case *pb.LeaseRevokeRequest:
		m.revoke(r.ID)
		return new(pb.LeaseRevokeResponse), nil
	}
	return m.list(request.(*pb.RangeRequest)), nil
}

func isWrite(request proto.Message) bool {
	return methodOf(request) == "put" || methodOf(request) == "txn"
}

func methodOf(request proto.Message) string {
	name := strings.TrimSuffix(string(request.ProtoReflect().Descriptor().Name()), "Request")
	return strings.ToLower(strings.TrimPrefix(name, "Lease"))
}

// Range implements pb.KVClient.
func (m *model) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (response *pb.RangeResponse, _ error) {
	m.locked(func() { response = m.list(r) })
	return response, nil
}

// Put implements pb.KVClient.
func (m *model) Put(_ context.Context, r *pb.PutRequest, _ ...grpc.CallOption) (_ *pb.PutResponse, err error) {
	m.locked(func() { err = m.put(r) })
	return new(pb.PutResponse), err
}
