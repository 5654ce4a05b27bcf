package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/tools/bench/load"
)

const (
	// bulkTxnBytes limits the raft log in memory to half a gigabyte. bulkTxnOps is the default of --max-txn-ops.
	bulkTxnBytes = 32 << 10
	bulkTxnOps   = 128
	bulkClients  = 128
	// A transaction is retried, so that one stall of a saturated disk does not end a fill that takes minutes.
	bulkAttempts   = 10
	bulkRetryPause = time.Second
)

// putInTxns puts every key of a key space once, in scattered order and in large transactions.
func (r *runner) putInTxns(ctx context.Context, n *node, space load.Request) error {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	key, err := load.ScatteredKeys(space.Keys, space.KeyBytes)
	if err != nil {
		return err
	}
	value := make([]byte, space.ValueBytes)
	rand.Read(value)
	ops := int64(min(bulkTxnOps, max(bulkTxnBytes/(space.KeyBytes+space.ValueBytes), 1)))
	return r.inParallel(ctx, bulkClients, (space.Keys+ops-1)/ops, func(ctx context.Context, i int64) error {
		txn := &etcdserverpb.TxnRequest{}
		for k := i * ops; k < min((i+1)*ops, space.Keys); k++ {
			put := &etcdserverpb.PutRequest{Key: key(k), Value: value}
			txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		for attempt := 1; ; attempt++ {
			_, err := n.kv.Txn(ctx, txn)
			if err == nil {
				return nil
			}
			if attempt == bulkAttempts || sleep.For(ctx, bulkRetryPause) != nil {
				return fmt.Errorf("transaction %d, attempt %d: %w", i, attempt, err)
			}
		}
	})
}
