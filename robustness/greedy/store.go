package greedy

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

// Prefix starts every key that this package writes.
const Prefix = "greedy/"

const (
	valueBytes = 1000
	// Fill writes fillOps keys in each transaction, from fillClients clients.
	fillOps     = 32
	fillClients = 16
	// fillTimeout bounds one transaction with its retries.
	fillTimeout = time.Minute
)

// Store describes the data that the loads read.
type Store struct {
	// Keys is the number of keys. Each has a random value of 1 kB.
	Keys int
}

func storeKey(n int) []byte { return fmt.Appendf(nil, "%sdata/%09d", Prefix, n) }

// first returns a request for the first n keys.
func (s Store) first(n int) *pb.RangeRequest {
	return &pb.RangeRequest{Key: storeKey(0), RangeEnd: storeKey(min(n, s.Keys))}
}

// Fill writes the data to the member at endpoint (host:port). It retries when the member reports overload.
func (s Store) Fill(ctx context.Context, endpoint string) error {
	life, cancel := context.WithCancel(ctx)
	defer cancel()
	ch := newChannel(life, endpoint, new(tally))
	group, failed := errgroup.WithContext(ctx)
	group.SetLimit(fillClients)
	for from := 0; from < s.Keys && failed.Err() == nil; from += fillOps {
		group.Go(func() error { return putKeys(failed, ch, from, min(from+fillOps, s.Keys)) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

func putKeys(ctx context.Context, ch *channel, from, to int) error {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	txn := &pb.TxnRequest{}
	for n := from; n < to; n++ {
		txn.Success = append(txn.Success, putOp(&pb.PutRequest{Key: storeKey(n), Value: randomBytes(valueBytes)}))
	}
	r := newRequest(pb.KV_Txn_FullMethodName, txn, discard)
	for attempt := 0; ; attempt++ {
		_, err := ch.call(ctx, r)
		if err == nil {
			return nil
		}
		if classify(err) != overloaded || sleep.For(ctx, backoff(attempt)) != nil {
			return fmt.Errorf("write %s: %w", storeKey(from), err)
		}
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}
