package workload

import (
	"bytes"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

// Kubernetes is a workload that mimics a Kubernetes API server. It creates, updates and deletes objects with optimistic concurrency, reads
// paginated lists at one revision, runs informers that list and then watch, attaches events to leases, and compacts every few seconds.
type Kubernetes struct {
	// Writers is the number of clients that change objects (default 6). Informers is the number that list and watch (default 2).
	Writers, Informers int
	// Rate is the calls per second of each writer (default 25). CompactRate is the compactions per second (default 0.25).
	Rate, CompactRate float64
}

// Name returns "kubernetes".
func (Kubernetes) Name() string { return "kubernetes" }

const (
	registry   = "/registry/"
	podPrefix  = registry + "pods/"
	eventsPath = registry + "events/"
	compactKey = "compact_rev_key"
	namespaces = 3
	pods       = 8 // in each namespace
	pageLimit  = 5
	maxPages   = 20
	// These bound the size of an object.
	minObjectBytes, maxObjectBytes = 500, 2000
	// eventTTL is the lifetime of events, in seconds. eventsPerLease events share one lease.
	eventTTL       = 10
	eventsPerLease = 10
	// retries is the maximum number of attempts at an update that conflicts.
	retries = 3
)

func (k Kubernetes) clientFuncs() []clientFunc {
	all := paced(or(k.Writers, 6), or(k.Rate, 25), func(c *client, _ int) {
		w := &apiServer{client: c, objects: map[string]*mvccpb.KeyValue{}}
		for c.next() {
			w.step()
		}
	})
	all = append(all, paced(or(k.Informers, 2), 5, func(c *client, _ int) {
		f := &informer{client: c}
		for c.next() {
			f.round()
		}
	})...)
	return append(all, paced(1, 3*or(k.CompactRate, 0.25), func(c *client, _ int) { c.runCompactor() })...)
}

// apiServer is one client that changes objects. It assumes that an object that is not in its cache does not exist.
type apiServer struct {
	*client
	objects    map[string]*mvccpb.KeyValue
	eventLease int64 // the lease that new events are attached to
	used       int   // number of events attached to it
}

func (s *apiServer) step() {
	key := fmt.Sprintf("%sns-%d/pod-%d", podPrefix, s.random.IntN(namespaces), s.random.IntN(pods))
	switch n := s.random.IntN(20); {
	case n < 10:
		s.update(key, s.putObject)
	case n < 12:
		s.update(key, deleteObject)
	case n < 15:
		if a, err := s.read(getRequest(key)); err == nil {
			s.learn(key, a)
		}
	case n < 17:
		_, _ = s.list(fmt.Sprintf("%sns-%d/", podPrefix, s.random.IntN(namespaces)))
	default:
		s.createEvent()
	}
}

// update changes an object based on its cached state. After a conflict, it retries with the state that the transaction returned.
func (s *apiServer) update(key string, makeOp func(key string, old *mvccpb.KeyValue) *pb.RequestOp) {
	for range retries {
		old := s.objects[key]
		op := makeOp(key, old)
		if op == nil {
			return
		}
		resp, err := s.txn(guarded(key, compareModRevision(key, old.GetModRevision()), op))
		switch {
		case err != nil:
			return
		case !resp.Succeeded && len(resp.Responses) > 0:
			s.learn(key, resp.Responses[0].GetResponseRange())
		default:
			s.learnWrite(key, op, resp.Header)
			return
		}
		if !s.next() {
			return
		}
	}
}

func (s *apiServer) putObject(key string, _ *mvccpb.KeyValue) *pb.RequestOp {
	return putOp(putRequest(key, s.object()))
}

func deleteObject(key string, old *mvccpb.KeyValue) *pb.RequestOp {
	if old == nil {
		return nil
	}
	return deleteOp(&pb.DeleteRangeRequest{Key: []byte(key), PrevKv: true})
}

// object returns a unique value of the size of an object.
func (s *apiServer) object() string {
	name := s.value()
	padding := bytes.Repeat([]byte{'.'}, minObjectBytes+s.random.IntN(maxObjectBytes-minObjectBytes)-len(name))
	return name + string(padding)
}

func (s *apiServer) learn(key string, resp *pb.RangeResponse) {
	delete(s.objects, key)
	if len(resp.GetKvs()) > 0 {
		s.objects[key] = resp.Kvs[0]
	}
}

func (s *apiServer) learnWrite(key string, op *pb.RequestOp, h *pb.ResponseHeader) {
	delete(s.objects, key)
	if put := op.GetRequestPut(); put != nil {
		s.objects[key] = &mvccpb.KeyValue{Key: put.Key, Value: put.Value, ModRevision: h.GetRevision()}
	}
}

// createEvent writes an event that expires with its lease.
func (s *apiServer) createEvent() {
	if s.eventLease == 0 || s.used >= eventsPerLease {
		s.eventLease, s.used = 0, 0
		id := s.lease()
		if _, err := s.grant(id, eventTTL); err != nil || !s.next() {
			return
		}
		s.eventLease = id
	}
	s.used++
	name := s.value()
	r := putRequest(fmt.Sprintf("%sns-%d/%s", eventsPath, s.random.IntN(namespaces), name), name)
	r.Lease = s.eventLease
	if _, err := s.txn(guarded(string(r.Key), compareModRevision(string(r.Key), 0), putOp(r))); err != nil {
		s.eventLease = 0 // the lease may have expired
	}
}

// list reads a prefix in pages, all at the revision of the first page, and returns that revision. all is false if the list is incomplete.
func (c *client) list(prefix string) (revision int64, all bool) {
	r := prefixRequest(prefix)
	for range maxPages {
		r.Limit = pageLimit
		resp, err := c.read(r)
		if err != nil {
			return 0, false
		}
		if revision == 0 {
			revision = resp.Header.GetRevision()
		}
		if !resp.More || len(resp.Kvs) == 0 {
			return revision, true
		}
		r = proto.CloneOf(r)
		r.Key = append(bytes.Clone(resp.Kvs[len(resp.Kvs)-1].Key), 0)
		r.Revision = revision
		if !c.next() {
			return 0, false
		}
	}
	return 0, false
}

// runCompactor elects one compactor per round: the client that increments the version of compactKey compacts to the revision of its
// previous round.
func (c *client) runCompactor() {
	var version, head int64
	for c.next() {
		r := guarded(compactKey, compareVersion(compactKey, version), putOp(putRequest(compactKey, strconv.FormatInt(head, 10)+" "+c.value())))
		resp, err := c.txn(r)
		if err != nil || !c.next() {
			continue
		}
		if !resp.Succeeded {
			version = 0
			if len(resp.Responses) > 0 && len(resp.Responses[0].GetResponseRange().GetKvs()) > 0 {
				version = resp.Responses[0].GetResponseRange().Kvs[0].Version
			}
			continue
		}
		if version++; head > 0 {
			_, _ = c.compact(compactionAt(head))
		}
		head = resp.Header.GetRevision()
	}
}
