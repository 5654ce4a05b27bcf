package load

import (
	"context"
	"fmt"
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

// Stream is a watch stream.
type Stream interface {
	// Watch returns once the watcher is created. It lasts until ctx is done.
	Watch(ctx context.Context, key, end string, start int64) (Receiver, error)
}

// Receiver waits for a watcher's next response, and appends the value of each event to values. That of a deletion is empty.
type Receiver func(values [][]byte) ([][]byte, error)

// caller sends the request for a key number and checks the response. now is the time since the start of the run.
type caller func(ctx context.Context, c Client, n uint64, now time.Duration, rng *rand.Rand) error

// newCaller is newWorkload for a Client.
func newCaller(r Request) (caller, error) {
	marked, err := markedKey(r.prefix(), r.KeyBytes)
	if err != nil {
		return nil, err
	}
	head, val := string(marked[:r.KeyBytes-digitsBytes]), string(value(r.ValueBytes))
	switch r.Kind {
	case Put:
		return func(ctx context.Context, c Client, n uint64, now time.Duration, _ *rand.Rand) error {
			v, lease := val, int64(0)
			if r.Timed {
				v = withDigits("", uint64(now)) + val[min(digitsBytes, len(val)):]
			}
			if r.Leased {
				lease = firstLease + int64(n)
			}
			return c.Put(ctx, withDigits(head, n), v, lease)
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
	return nil, fmt.Errorf("a client library cannot send requests of kind %q", r.Kind)
}

func withDigits(head string, n uint64) string {
	var digits [digitsBytes]byte
	putDigits(digits[:], n)
	return head + string(digits[:])
}
