package workload

import (
	"fmt"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

// Mixed is a workload that reads and writes a few keys with a wide range of request options. It never writes the same value twice.
type Mixed struct {
	// Clients is the number of clients (default 8). Keys is the number of keys that they share (default 8, minimum 3). Rate is the calls
	// per second of each client (default 30).
	Clients, Keys int
	Rate          float64
}

// Name returns "mixed".
func (Mixed) Name() string { return "mixed" }

func (k Mixed) clientFuncs() []clientFunc {
	return paced(or(k.Clients, 8), or(k.Rate, 30), func(c *client, _ int) {
		m := &mixed{client: c, keys: max(maxOps, or(k.Keys, 8)), seen: map[string]*mvccpb.KeyValue{}}
		for c.next() {
			m.step()
		}
	})
}

const (
	mixedPrefix = "mixed/"
	// maxOps is the maximum number of operations in a transaction branch. Each uses a different key, because members reject a transaction
	// that changes a key twice.
	maxOps = 3
	// maxPast is how many revisions back a historical read may go.
	maxPast = 40
)

// mixed is one client of the mixed workload. It caches the last state that it saw of each key, so that its comparisons can succeed.
type mixed struct {
	*client
	keys int
	seen map[string]*mvccpb.KeyValue
	head int64
}

func (m *mixed) step() {
	switch n := m.random.IntN(20); {
	case n < 5:
		m.putKey()
	case n < 7:
		m.deleteKeys()
	case n < 12:
		m.readOnce()
	case n < 14:
		m.refresh()
	default:
		m.transaction()
	}
}

func (m *mixed) key() string { return fmt.Sprint(mixedPrefix, "k", m.random.IntN(m.keys)) }

// learn updates the cache from the result of a read.
func (m *mixed) learn(r *pb.RangeRequest, kvs []*mvccpb.KeyValue) {
	if r.CountOnly || r.KeysOnly || r.Revision != 0 {
		return
	}
	if len(r.RangeEnd) == 0 {
		delete(m.seen, string(r.Key))
	}
	for _, kv := range kvs {
		m.seen[string(kv.Key)] = kv
	}
}

func (m *mixed) learnRevision(h *pb.ResponseHeader) { m.head = max(m.head, h.GetRevision()) }

// learnPut updates the cache after a put. It derives the version and the create revision from the cached entry.
func (m *mixed) learnPut(r *pb.PutRequest, h *pb.ResponseHeader) {
	kv := &mvccpb.KeyValue{Key: r.Key, Value: r.Value, ModRevision: h.GetRevision(), Version: 1, CreateRevision: h.GetRevision()}
	if old := m.seen[string(r.Key)]; old != nil {
		kv.Version, kv.CreateRevision = old.Version+1, old.CreateRevision
	}
	m.seen[string(r.Key)] = kv
}

func (m *mixed) putKey() {
	r := putRequest(m.key(), m.value())
	r.PrevKv = m.chance(3)
	r.IgnoreLease = m.seen[string(r.Key)] != nil && m.chance(12)
	if resp, err := m.put(r); err == nil {
		m.learnRevision(resp.Header)
		m.learnPut(r, resp.Header)
	}
}

func (m *mixed) deleteKeys() {
	r := &pb.DeleteRangeRequest{Key: []byte(m.key()), PrevKv: m.chance(2)}
	if m.chance(10) {
		r.Key, r.RangeEnd = []byte(mixedPrefix), prefixEnd(mixedPrefix)
	}
	if resp, err := m.remove(r); err == nil {
		m.learnRevision(resp.Header)
		if len(r.RangeEnd) > 0 {
			clear(m.seen)
		}
		delete(m.seen, string(r.Key))
	}
}

func (m *mixed) readOnce() {
	r := m.randomRange()
	r.Serializable = m.chance(4)
	if m.chance(6) && m.head > 0 {
		r.Revision = max(1, m.head-m.random.Int64N(maxPast))
		if m.chance(20) {
			r.Revision = m.head + 1_000_000 // a future revision
		}
	}
	if resp, err := m.read(r); err == nil {
		m.learnRevision(resp.Header)
		m.learn(r, resp.Kvs)
	}
}

// refresh reads all keys into the cache, so that transactions have current values to compare with.
func (m *mixed) refresh() {
	r := prefixRequest(mixedPrefix)
	if resp, err := m.read(r); err == nil {
		m.learnRevision(resp.Header)
		clear(m.seen)
		m.learn(r, resp.Kvs)
	}
}

// randomRange returns a read of one or several keys. It has exactly one correct result, because the sort targets are never equal.
func (m *mixed) randomRange() *pb.RangeRequest {
	if m.chance(2) {
		r := getRequest(m.key())
		r.CountOnly = m.chance(16)
		return r
	}
	r := prefixRequest(mixedPrefix)
	if m.chance(3) {
		r.Key = []byte(m.key())
	}
	switch m.random.IntN(6) {
	case 0:
		r.CountOnly = true
	case 1:
		r.Limit = 1 + m.random.Int64N(3)
	case 2:
		r.KeysOnly = true
	case 3:
		r.SortOrder, r.SortTarget = pb.RangeRequest_DESCEND, pb.RangeRequest_KEY
		r.Limit = m.random.Int64N(4)
	case 4:
		r.SortOrder, r.SortTarget = pb.RangeRequest_SortOrder(1+m.random.IntN(2)), pb.RangeRequest_VALUE
		r.Limit = m.random.Int64N(4)
	}
	return r
}
