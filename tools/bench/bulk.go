package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	// logTailEntries is how many log entries a member keeps in memory at most, with default settings.
	logTailEntries = 15_000
	// bulkTxnBytes limits these entries to half a gigabyte. bulkTxnOps is the default of --max-txn-ops.
	bulkTxnBytes = 32 << 10
	bulkTxnOps   = 128
	bulkClients  = 128
	// A transaction is retried, so that one stall of a saturated disk does not end a fill that takes minutes.
	bulkAttempts   = 10
	bulkRetryPause = time.Second
	// keptSegments is the default of --max-wals. Members delete the others every 30 s.
	keptSegments = 5
	purgeTimeout = 40 * time.Second
	purgePoll    = 200 * time.Millisecond
)

// bulkFill puts every key once, in scattered order and in large transactions.
func (r *runner) bulkFill(ctx context.Context, m *member, row *row, round int) (values, error) {
	began := time.Now()
	failed, err := r.putInTxns(ctx, m, row.request)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	// Small puts push the transactions out of the log's tail, where they would add to the memory and restart time of later rows.
	tail := fillRow("", "", 1, 32, 32)
	tail.request.Other, tail.total = true, 2*logTailEntries
	memory, err := proc.ReadMemory(m.PID())
	if err != nil {
		return nil, err
	}
	if _, err := r.load(ctx, m, &tail, round); err != nil {
		return nil, err
	}
	if !r.options.quick {
		if err := m.awaitPurge(ctx); err != nil {
			return nil, err
		}
	}
	size, err := m.databaseBytes()
	return values{
		metricJob: took.Seconds(), metricOps: float64(row.request.Keys) / took.Seconds(), metricFailed: float64(failed),
		metricDatabase: mebi(size), metricAnon: mebi(memory.Anon),
	}, err
}

// awaitPurge waits until the member has deleted its obsolete log segments. A restart would otherwise read gigabytes of them, or
// none, depending on when the fill ended. Giving up is no error, since -server-flags may ask to keep more.
func (m *member) awaitPurge(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < purgeTimeout; {
		segments, err := filepath.Glob(filepath.Join(m.Dir, "member", "wal", "*.wal"))
		if err != nil {
			return err
		}
		if len(segments) <= keptSegments {
			break
		}
		if err := sleep.For(ctx, purgePoll); err != nil {
			return err
		}
	}
	syscall.Sync() // or the next row's first fsync would wait while their space is freed
	return nil
}

// putInTxns writes a key space and returns the number of failed attempts.
func (r *runner) putInTxns(ctx context.Context, m *member, space load.Request) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	key, err := load.ScatteredKeys(space.Keys, space.KeyBytes)
	if err != nil {
		return 0, err
	}
	server, err := newRemote(m.address)
	if err != nil {
		return 0, err
	}
	defer server.conn.Close()
	value := make([]byte, space.ValueBytes)
	rand.Read(value)
	ops := int64(min(bulkTxnOps, max(bulkTxnBytes/(space.KeyBytes+space.ValueBytes), 1)))
	var failed atomic.Int64
	err = r.inParallel(ctx, bulkClients, (space.Keys+ops-1)/ops, func(ctx context.Context, i int64) error {
		txn := &etcdserverpb.TxnRequest{}
		for n := i * ops; n < min((i+1)*ops, space.Keys); n++ {
			put := &etcdserverpb.PutRequest{Key: key(n), Value: value}
			txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		for attempt := 1; ; attempt++ {
			_, err := server.kv.Txn(ctx, txn)
			if err == nil {
				return nil
			}
			failed.Add(1)
			if attempt == bulkAttempts || sleep.For(ctx, bulkRetryPause) != nil {
				return fmt.Errorf("transaction %d, attempt %d: %w", i, attempt, err)
			}
		}
	})
	return failed.Load(), err
}
