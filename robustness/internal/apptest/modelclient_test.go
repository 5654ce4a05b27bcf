package apptest

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
)

const (
	modelLatency = time.Millisecond
	forever      = time.Duration(math.MaxInt64 / 2)
)

// modelClient has one connection to a model, and makes one call at a time.
type modelClient struct {
	*model
	ctx      context.Context // of the process
	instance int
	// timeout bounds a request, and keepalive the time for which a watch stays on a dead connection.
	timeout, keepalive time.Duration
	// perCall closes the connection after each call, and stubborn keeps it even after a timeout.
	perCall, stubborn bool

	conn *modelConn
	call uint32
}

// begin starts a call. The caller holds the lock.
func (c *modelClient) begin(request proto.Message) error {
	if c.fault.down || c.ctx.Err() != nil {
		return errUnavailable
	}
	if c.conn == nil || c.conn.closed {
		c.conn = c.open(c.instance)
	}
	c.call++
	method := methodOf(request)
	c.send(relay.Event{Kind: relay.Began, Method: method, JSON: c.perCall, HasDeadline: c.timeout < forever && method != relay.Watch})
	c.send(relay.Event{Kind: relay.Request, Message: request})
	return nil
}

func (c *modelClient) send(e relay.Event) {
	e.Call = c.call
	c.emit(c.conn, e)
}

// wait releases the lock until a fault changes or wake has a value. It returns an error if the call must end.
func (c *modelClient) wait(deadline <-chan time.Time, wake <-chan struct{}) (err error) {
	changed := c.changed
	c.mu.Unlock()
	select {
	case <-changed:
	case <-wake:
	case <-deadline:
		err = errTimeout
	case <-c.ctx.Done():
		err = errUnavailable
	}
	c.mu.Lock()
	if c.conn.closed {
		return errUnavailable
	}
	return err
}

// abandon ends a call that has no response.
func (c *modelClient) abandon() {
	if c.stubborn {
		c.send(relay.Event{Kind: relay.Ended, ByClient: true})
	} else {
		c.close(c.conn, true)
	}
}

func (c *modelClient) stalls(request proto.Message) bool {
	renewal, _ := request.(*pb.LeaseKeepAliveRequest)
	cutOff := renewal != nil && renewal.ID == c.fault.lease || c.fault.key != "" && clientcheck.PutOf(c.fault.key).AskedIn(request)
	return c.conn.silent || c.fault.noQuorum || cutOff
}

func (c *modelClient) do(request proto.Message) (proto.Message, error) {
	time.Sleep(modelLatency)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.begin(request); err != nil {
		return nil, err
	}
	for deadline := time.After(c.timeout); c.stalls(request); {
		c.hits++
		if err := c.wait(deadline, nil); err != nil {
			c.abandon()
			return nil, err
		}
	}
	response, err := c.apply(request)
	dropped := slices.IndexFunc(c.fault.drops, func(r clientcheck.Request) bool { return err == nil && r.DoneIn(request, response) })
	switch {
	case err != nil:
		c.send(relay.Event{Kind: relay.Ended, Error: err.Error()})
	case dropped >= 0:
		c.fault.drops = slices.Delete(c.fault.drops, dropped, dropped+1)
		c.send(relay.Event{Kind: relay.Dropped, Message: response})
		c.reset(func(n *modelConn) bool { return n == c.conn })
		return nil, errUnavailable
	default:
		c.send(relay.Event{Kind: relay.Response, Message: response})
		c.send(relay.Event{Kind: relay.Ended})
	}
	if c.perCall {
		c.close(c.conn, true)
	}
	return response, err
}

// rangeEnd makes a key that ends with a slash a prefix.
func rangeEnd(key string) []byte {
	if n := len(key) - 1; key[n] == '/' {
		return []byte(key[:n] + "0")
	}
	return nil
}

func (c *modelClient) get(key string) (*pb.RangeResponse, error) {
	response, err := c.do(&pb.RangeRequest{Key: []byte(key), RangeEnd: rangeEnd(key)})
	list, _ := response.(*pb.RangeResponse)
	return list, err
}

func (c *modelClient) set(key, value string, lease int64) error {
	_, err := c.do(&pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease})
	return err
}

// setIf puts the key of a comparison.
func (c *modelClient) setIf(condition *pb.Compare, lease int64) (*pb.TxnResponse, error) {
	return c.setKeyIf(string(condition.Key), condition, lease)
}

func (c *modelClient) setKeyIf(key string, condition *pb.Compare, lease int64) (*pb.TxnResponse, error) {
	put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Lease: lease}}
	response, err := c.do(&pb.TxnRequest{Compare: []*pb.Compare{condition}, Success: []*pb.RequestOp{{Request: put}}})
	txn, _ := response.(*pb.TxnResponse)
	return txn, err
}

func (c *modelClient) grant(ttl time.Duration) (int64, error) {
	response, err := c.do(&pb.LeaseGrantRequest{TTL: int64(ttl / time.Second)})
	granted, _ := response.(*pb.LeaseGrantResponse)
	return granted.GetID(), err
}

func (c *modelClient) renew(lease int64) error {
	response, err := c.do(&pb.LeaseKeepAliveRequest{ID: lease})
	if err == nil && response.(*pb.LeaseKeepAliveResponse).TTL == 0 {
		return errNoLease
	}
	return err
}

var errCompacted = errors.New("compacted")

// watch follows keys from revision *next, or from now if that is 0, and advances it. It calls handle once the watch exists, and after
// events. It returns nil after limit, or the error of handle. After errCompacted, oldest is the first revision that can be watched.
func (c *modelClient) watch(key string, next *int64, limit time.Duration, handle func() error) (oldest int64, err error) {
	time.Sleep(modelLatency)
	c.mu.Lock()
	defer c.mu.Unlock()
	create := &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: rangeEnd(key), StartRevision: *next}
	if err := c.begin(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return 0, err
	}
	stream := &modelStream{create, make(chan struct{}, 1)}
	c.conn.streams[c.call] = stream
	defer c.close(c.conn, true)
	for created, end := false, time.After(limit); ; {
		if c.conn.silent {
			return 0, c.awaitKeepalive()
		}
		if !c.fault.noWatches && !c.fault.noQuorum {
			if !created {
				c.send(relay.Event{Kind: relay.Response, Message: &pb.WatchResponse{Header: c.header(), Created: true}})
			}
			if *next == 0 {
				*next = c.revision + 1
			}
			if !created && *next < c.compacted {
				c.send(relay.Event{Kind: relay.Response, Message: &pb.WatchResponse{Canceled: true, CompactRevision: c.compacted}})
				return c.compacted, errCompacted
			}
			if delivered := c.deliver(create, next); delivered || !created {
				created = true
				c.mu.Unlock()
				err = handle()
				c.mu.Lock()
				if err != nil {
					return 0, err
				}
				if c.conn.closed {
					return 0, errUnavailable
				}
				continue
			}
		}
		if err := c.wait(end, stream.wake); errors.Is(err, errTimeout) {
			return 0, nil
		} else if err != nil {
			return 0, err
		}
	}
}

func (c *modelClient) awaitKeepalive() error {
	for deadline := time.After(c.keepalive); c.wait(deadline, nil) == nil; {
	}
	c.close(c.conn, false)
	return errUnavailable
}

func (c *modelClient) deliver(r *pb.WatchCreateRequest, next *int64) bool {
	events := slices.DeleteFunc(slices.Clone(c.history[min(int(*next)-2, len(c.history)):]), func(e *mvccpb.Event) bool {
		return !inRange(string(e.Kv.Key), r.Key, r.RangeEnd)
	})
	if len(events) > 0 {
		*next = events[len(events)-1].Kv.ModRevision + 1
		c.send(relay.Event{Kind: relay.Response, Message: &pb.WatchResponse{Events: events}})
	}
	return len(events) > 0
}
