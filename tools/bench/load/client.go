package load

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// Client is a client library on one connection. It is safe for concurrent use.
type Client interface {
	// Put attaches the key to a lease unless that is 0.
	Put(ctx context.Context, key, value string, lease int64) error
	// Range reads one key if end is empty. It applies the Limit, CountOnly and Serializable of r.
	Range(ctx context.Context, key, end string, r Request) (Listing, error)
	Txn(ctx context.Context, shape TxnShape, key, other, value string) error
	// Grant lets the server choose the ID if lease is 0.
	Grant(ctx context.Context, lease, ttlSeconds int64) error
	Renew(ctx context.Context, lease int64) (ttlSeconds int64, err error)
	NewStream() Stream
	Close() error
}

// Dialer returns a Client with a connection of its own.
type Dialer func(address string, access Access) (Client, error)

// Listing is the size of a range response.
type Listing struct {
	Count, KVs int64
	More       bool
}

// check expects exactly these keys, so that a server that loses some does not look fast.
func (l Listing) check(got Listing) error {
	if got != l {
		return fmt.Errorf("range response: expected count %d, %d kvs, more %v; found count %d, %d kvs, more %v",
			l.Count, l.KVs, l.More, got.Count, got.KVs, got.More)
	}
	return nil
}

// TxnShape is one of the transactions of TxnMix, on a key and its counterpart in the second key space.
type TxnShape int

// The transactions that applications commonly send.
const (
	CompareAndPut  TxnShape = iota // puts the key, and reads it back if it existed
	PutTwo                         // puts both keys
	CreateOrDelete                 // puts the other key if it does not exist, and deletes it if it does
	GetTwo                         // reads both keys
	txnShapes
)

// Stream is a watch stream.
type Stream interface {
	// Watch returns once the watcher is created. It lasts until ctx is done.
	Watch(ctx context.Context, key, end string, start int64) (Receiver, error)
}

// Receiver waits for a watcher's next response, and appends the value of each event to values. That of a deletion is empty.
type Receiver func(values [][]byte) ([][]byte, error)

// caller sends the request for a key number and checks the response. now is the time since the start of the run.
type caller func(ctx context.Context, c Client, n uint64, now time.Duration, rng *rand.Rand) error

func newCaller(r Request) (caller, error) {
	head, err := keyHead(r.prefix(), r.KeyBytes)
	if err != nil {
		return nil, err
	}
	val := string(value(r.ValueBytes))
	switch r.Kind {
	case Put:
		return func(ctx context.Context, c Client, n uint64, now time.Duration, _ *rand.Rand) error {
			v := val
			if r.Timed {
				v = withDigits("", uint64(now)) + val[min(digitsBytes, len(val)):]
			}
			return c.Put(ctx, withDigits(head, n), v, r.lease(n))
		}, nil
	case Get, Range:
		want, end := r.listing(), string(prefixEnd(keyPrefix))
		return func(ctx context.Context, c Client, n uint64, _ time.Duration, _ *rand.Rand) error {
			from, to := keyPrefix, end
			if r.Kind == Get {
				from, to = withDigits(head, n), ""
			}
			got, err := c.Range(ctx, from, to, r)
			if err != nil {
				return err
			}
			return want.check(got)
		}, nil
	case Grant:
		return func(ctx context.Context, c Client, n uint64, _ time.Duration, _ *rand.Rand) error {
			return c.Grant(ctx, r.lease(n), r.ttlSeconds())
		}, nil
	case Renew:
		return func(ctx context.Context, c Client, n uint64, _ time.Duration, _ *rand.Rand) error {
			ttl, err := c.Renew(ctx, firstLease+int64(n))
			if err == nil && ttl != grantedTTL {
				return fmt.Errorf("lease %d was renewed for %d s", firstLease+n, ttl)
			}
			return err
		}, nil
	case TxnMix:
		otherHead := otherPrefix + head[len(keyPrefix):]
		return func(ctx context.Context, c Client, n uint64, _ time.Duration, rng *rand.Rand) error {
			return c.Txn(ctx, TxnShape(rng.IntN(int(txnShapes))), withDigits(head, n), withDigits(otherHead, n), val)
		}, nil
	}
	return nil, fmt.Errorf("unknown kind of request %q", r.Kind)
}

// grantedTTL is the time to live, in seconds, of leases without Request.Ends.
const grantedTTL = 3600

// ttlSeconds returns the time to live of a lease that is granted now.
func (r Request) ttlSeconds() int64 {
	if r.Ends.IsZero() {
		return grantedTTL
	}
	return max(int64(math.Ceil(time.Until(r.Ends).Seconds())), 1)
}

// lease returns the lease of the n-th key, or 0.
func (r Request) lease(n uint64) int64 {
	if !r.Leased {
		return 0
	}
	return firstLease + int64(n)
}
