package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
)

// firstChunkKeys is the number of key-value pairs in the first message of a stream. Later messages adapt to the size of the pairs.
const firstChunkKeys = 10

// RangeStream returns a range in several messages, and builds only one at a time. All messages read at the revision of the first.
// The last one carries the header, More and Count. Unless the range is sorted, a message holds no more than the maximum request
// size, or a single key-value.
func (s *kvServer) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) (err error) {
	if err := validateStream(r); err != nil {
		return err
	}
	begun := time.Now()
	defer func() { s.m.Meter.Requests.Observe(member.KindRangeStream, err == nil, time.Since(begun)) }()
	ctx := stream.Context()
	if err := s.beforeRead(ctx, r.Serializable); err != nil {
		return toWire(err)
	}
	who, err := s.mayRead(ctx, r.Key, r.RangeEnd)
	if err != nil {
		return toWire(err)
	}
	mayRead := func(v *auth.View, who auth.Identity) error { return v.Read(who, r.Key, r.RangeEnd) }
	c := chunks{s: s, request: r, options: apply.RangeOptions(r), key: r.Key, keys: firstChunkKeys}
	for {
		reply, last, err := c.next(ctx)
		if err == nil {
			if err = s.recheck(ctx, who, mayRead); err != nil {
				reply.free()
			}
		}
		if err != nil {
			return toWire(err)
		}
		if err := stream.SendMsg(streamReply{reply}); err != nil {
			return err
		}
		if last {
			return nil
		}
	}
}

// chunks reads a range piece by piece.
type chunks struct {
	s       *kvServer
	request *pb.RangeRequest
	options mvcc.RangeOptions
	key     []byte // where the next chunk begins
	keys    int64  // how many pairs the next chunk may hold
	sent    int64
	large   bool  // the previous chunk was not a small response
	count   int64 // of the whole range, from the first chunk
	header  *pb.ResponseHeader
}

// next reads one chunk; last says that no other follows.
func (c *chunks) next(ctx context.Context) (reply *rangeReply, last bool, err error) {
	o := c.options
	o.Limit, o.MaxBytes = c.keys, int64(c.s.m.Config.Limits.MaxRequestBytes)
	if c.request.Limit > 0 {
		o.Limit = min(o.Limit, c.request.Limit-c.sent)
	}
	whole := o.CountOnly || o.Target != mvcc.ByKey // sorted results and counts cannot be split into chunks
	if whole {
		o.Limit = c.request.Limit
	}
	read := c.s.newRead(ctx, holdOf(ctx))
	read.needsMemory = c.large
	reply = new(rangeReply)
	var lastKey []byte
	info, err := read.readRange(reply, c.key, c.request.RangeEnd, o, func(kv []byte) { lastKey = append(lastKey[:0], keyOf(kv)...) })
	if err != nil {
		reply.free()
		return nil, false, err
	}
	if c.header == nil {
		c.header, c.count = c.s.m.Header(info.Revision), info.Count
		if c.options.Revision <= 0 {
			c.options.Revision = info.Revision
		}
		c.options.NoCount = true
	}
	c.sent += int64(info.Kvs)
	if last = whole || !info.More || c.sent == c.request.Limit; last {
		reply.finish(c.header, info.More, c.count)
	}
	c.key, c.large = append(lastKey, 0), int64(reply.bytes) > read.hold.SmallBytes()
	c.keys = int64(info.Kvs)
	c.resize(reply.bytes)
	return reply, last, nil
}

// resize adjusts the keys per chunk, aiming at half the maximum request size.
func (c *chunks) resize(bytes int) {
	target := int(c.s.m.Config.Limits.MaxRequestBytes) / 2
	switch {
	case bytes < target:
		c.keys *= 2
	case bytes > 2*target:
		c.keys = max(c.keys/2, 1)
	}
}

// keyOf returns the key of an encoded KeyValue, which is always its first field.
func keyOf(kv []byte) []byte {
	_, _, n := protowire.ConsumeTag(kv)
	key, _ := protowire.ConsumeBytes(kv[max(n, 0):])
	return key
}
