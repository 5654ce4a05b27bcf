package load

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"

	"quoin.dev/api/etcdserverpb"
)

// watchConn is one connection with some streams of watches.
type watchConn struct {
	all     *watchers
	net     net.Conn
	in      frameReader
	out     []byte
	decoder *hpack.Decoder
	partial map[uint32][]byte // of a message that goes on in the next frame, by stream
	created int

	consumed int
	tally
}

// watch opens all watchers and returns when each of them has been created.
func (r *run) watch() (*watchers, error) {
	ws := newWatchers(r)
	for i := range ws.spec.Conns {
		c, err := ws.dial(i)
		if err != nil {
			ws.close()
			return nil, fmt.Errorf("watchers: %w", err)
		}
		ws.conns = append(ws.conns, c)
	}
	return ws, nil
}

// Hold opens the watchers of a spec and keeps them while fn runs.
func Hold(spec Spec, fn func() error) error {
	secure, err := spec.Access.TLS()
	if err != nil {
		return err
	}
	r := &run{spec: spec, secure: secure, epoch: time.Now(), to: spec.Duration}
	ws, err := r.watch()
	if err != nil {
		return err
	}
	ws.start()
	err = fn()
	ws.close()
	return errors.Join(err, ws.failed())
}

func (ws *watchers) dial(i int) (*watchConn, error) {
	nc, err := dialServer(ws.run.spec.Address, ws.run.secure)
	if err != nil {
		return nil, err
	}
	c := &watchConn{all: ws, net: nc, partial: map[uint32][]byte{}, tally: tally{hist: newHistogram()}}
	c.in = frameReader{r: bufio.NewReaderSize(nc, 4*maxFrameBytes), beforeWait: c.flush}
	c.decoder = hpack.NewDecoder(4096, func(f hpack.HeaderField) {
		if f.Name == "grpc-status" {
			c.err = fmt.Errorf("a watch stream ended with status %s", f.Value)
		}
	})
	c.out = appendPreface(c.out)
	headers := newHeaders(ws.run.spec.Address, etcdserverpb.Watch_Watch_FullMethodName, ws.run.spec.Access)
	firstStream, lastStream := part(ws.spec.Streams, ws.spec.Conns, i)
	expected := 0
	for s := firstStream; s < lastStream; s++ {
		id := uint32(2*(s-firstStream) + 1)
		block := headers.next()
		c.out = appendFrameHeader(c.out, len(block), frameHeaders, flagEndHeaders, id)
		c.out = append(c.out, block...)
		from, to := part(ws.spec.Watchers, ws.spec.Streams, s)
		for w := from; w < to; w++ {
			if err := c.create(id, w); err != nil {
				return nil, err
			}
			expected++
		}
	}
	if err := nc.SetDeadline(time.Now().Add(createdTimeout)); err != nil {
		return nil, err
	}
	for c.created < expected {
		if err := c.step(); err != nil {
			nc.Close()
			return nil, err
		}
	}
	return c, nil
}

// create asks for the w-th watcher on a stream.
func (c *watchConn) create(stream uint32, w int) error {
	key, end, err := c.all.interval(w)
	if err != nil {
		return err
	}
	r := &etcdserverpb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: c.all.spec.Start}
	t, err := newTemplate(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: r}})
	if err != nil {
		return err
	}
	c.out = appendFrameHeader(c.out, len(t.body), frameData, 0, stream)
	c.out = append(c.out, t.body...)
	return nil
}

func (c *watchConn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	_, err := c.net.Write(c.out)
	c.out = c.out[:0]
	return err
}

func (c *watchConn) measured() *tally { return &c.tally }

func (c *watchConn) hangUp() { c.net.Close() }

func (c *watchConn) listen() {
	for c.err == nil {
		err := c.net.SetDeadline(time.Now().Add(c.all.run.to + ioTimeout))
		if err == nil {
			err = c.step()
		}
		select {
		case <-c.all.over:
			return
		default:
			c.err = errors.Join(c.err, err)
		}
	}
	c.all.run.stopped.Store(true)
}

// step handles one frame.
func (c *watchConn) step() error {
	f, err := c.in.next()
	if err != nil {
		return err
	}
	switch f.kind {
	case frameData:
		if c.consumed += len(f.payload); c.consumed > receiveWindow/4 {
			c.out = appendWindowUpdate(c.out, c.consumed)
			c.consumed = 0
		}
		return c.data(f)
	case frameHeaders:
		block, err := headerBlock(f)
		if err != nil {
			return err
		}
		if _, err := c.decoder.Write(block); err != nil {
			return err
		}
		return c.err
	case frameSettings:
		if f.flags&flagAck == 0 {
			c.out = appendFrameHeader(c.out, 0, frameSettings, flagAck, 0)
		}
	case framePing:
		if f.flags&flagAck == 0 {
			c.out = appendFrameHeader(c.out, len(f.payload), framePing, flagAck, 0)
			c.out = append(c.out, f.payload...)
		}
	case frameReset, frameGoAway:
		return fmt.Errorf("the server ended a watch: frame of kind %d, %q", f.kind, f.payload)
	}
	return nil
}

// data takes the messages that a frame completes.
func (c *watchConn) data(f frame) error {
	rest := f.payload
	if before := c.partial[f.stream]; len(before) > 0 {
		rest = append(before, rest...)
	}
	for len(rest) >= 5 {
		n := 5 + int(binary.BigEndian.Uint32(rest[1:]))
		if len(rest) < n {
			break
		}
		if err := c.message(rest[5:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	c.partial[f.stream] = append(c.partial[f.stream][:0], rest...)
	return nil
}

// Field numbers of WatchResponse, Event and KeyValue.
const (
	responseCreated  = 3
	responseCanceled = 4
	responseEvents   = 11
	eventType        = 1
	eventKV          = 2
	kvValue          = 5
)

// message counts the events of a response, and measures how long they were on their way: values begin with when they
// were sent.
func (c *watchConn) message(m []byte) error {
	now := time.Since(c.all.run.epoch)
	events, deletes := 0, 0
	err := eachField(m, func(field protowire.Number, v []byte) error {
		switch field {
		case responseCreated:
			c.created++
		case responseCanceled:
			return errors.New("the server canceled a watch")
		case responseEvents:
			events++
			return eachField(v, func(field protowire.Number, v []byte) error {
				if field == eventType {
					deletes++ // the type of a put is zero, which is not encoded
				}
				if field != eventKV {
					return nil
				}
				return eachField(v, func(field protowire.Number, v []byte) error {
					if field == kvValue {
						c.arrived(c.all.run, now, v)
					}
					return nil
				})
			})
		}
		return nil
	})
	c.all.count(now, events, deletes)
	if c.all.run.measured(now) {
		c.bytes += int64(len(m))
	}
	return err
}

// eachField calls fn for the fields of a message; the bytes of one that is a number are empty.
func eachField(m []byte, fn func(protowire.Number, []byte) error) error {
	for len(m) > 0 {
		num, kind, n := protowire.ConsumeTag(m)
		if n < 0 {
			return protowire.ParseError(n)
		}
		m = m[n:]
		var v []byte
		if kind == protowire.BytesType {
			v, n = protowire.ConsumeBytes(m)
		} else {
			n = protowire.ConsumeFieldValue(num, kind, m)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		m = m[n:]
		if err := fn(num, v); err != nil {
			return err
		}
	}
	return nil
}
