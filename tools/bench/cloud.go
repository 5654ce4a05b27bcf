package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/tools/bench/load"
)

const (
	// flushTime is longer than a member takes to write what it has buffered.
	flushTime       = 6 * time.Second
	cloudQuotaBytes = 1 << 30
)

// cloudScenes run on the disks and links that people rent.
func cloudScenes() []scene {
	counted, small := site{Disk: true}, site{IOPS: 500, MBPerSecond: 25}
	gets := requests{Clients: 20, Request: load.Request{Kind: load.Get, Keys: 1000, KeyBytes: 32, ValueBytes: 256}}
	farPut := func(name, help string, s site) scene {
		s.ClientRTT = 40 * time.Millisecond
		puts := requests{Clients: 16, Request: load.Request{Kind: load.Put, Keys: 1000, KeyBytes: 32, ValueBytes: 1_000_000}}
		return scene{site: s, rows: []row{{name, "a client 40 ms away sends 16 puts of 1 MB at a time" + help, puts.atLeader}}}
	}
	scenes := []scene{
		{trio: true, together: true, site: counted, rows: []row{{"wear-put", "three members with 30 MB, five puts of 500 B a second", wearOfPuts}}},
		{trio: true, together: true, site: site{countPeers: true}, rows: []row{{"wear-idle", "traffic between three idle members", wearOfIdling}}},
		{together: true, site: counted, rows: []row{{"wear-leases", "20,000 idle leases of 30 days", wearOfLeases}}},
		{together: true, site: small, rows: []row{
			{"disk-compact", "500 IOPS, 25 MB/s: 50 puts a second while 30,000 of 60,000 rows of 5 kB are compacted", duringCompaction},
		}},
		{together: true, site: site{SyncDelay: 30 * time.Millisecond}, rows: []row{
			{"disk-uneven", "syncs vary around 30 ms: 50 puts a second while 30,000 of 60,000 rows of 1 kB are compacted", duringUnevenCompaction},
		}},
		{once: true, site: small, flags: []string{fmt.Sprint("--quota-backend-bytes=", cloudQuotaBytes)}, rows: []row{
			{"disk-quota", "500 IOPS, 25 MB/s: 50 puts a second while 16 clients fill the last fifth of a 1 GiB quota", fillQuota},
		}},
		{trio: true, site: site{PeerRTT: 20 * time.Millisecond}, rows: []row{
			fill(gets.Request), {"far-get-follower", "members 20 ms apart: linearizable gets of 20 clients at a follower", gets.atFollower},
		}},
		farPut("far-put", "", site{}),
		farPut("far-put-balanced", " through a TLS load balancer; quoin has 1 GiB of memory", site{memoryBytes: 1 << 30, balanced: true}),
	}
	for i, s := range scenes {
		scenes[i].extra, scenes[i].once = true, s.once || s.together
	}
	return scenes
}

// preparing counts the servers that are being filled. Those that run at the same time wait for each other.
var preparing atomic.Int32

// prepare sends requests without the disks' caps, and waits until the members have written the result.
func (g *group) prepare(ctx context.Context, r *runner, total int64, send func(context.Context, int64) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	for _, n := range g.nodes {
		err = errors.Join(err, n.capDisk(site{}))
	}
	preparing.Add(1)
	err = errors.Join(err, r.inParallel(ctx, bulkClients, total, send))
	preparing.Add(-1)
	err = errors.Join(err, until(ctx, "the other servers are filled", func() bool { return preparing.Load() == 0 }), sleep.For(ctx, flushTime))
	for _, n := range g.nodes {
		err = errors.Join(err, n.capDisk(n.site))
	}
	return err
}

// prepareKeys puts some versions of each key, with values of 5 kB. The order is random, and the same for all servers. A compaction
// then rewrites most pages. It would only free those of rows that were overwritten in order.
func (g *group) prepareKeys(ctx context.Context, r *runner, keys, versions int) error {
	order, value := rand.New(rand.NewPCG(1, 1)).Perm(keys*versions), make([]byte, 5000)
	return g.prepare(ctx, r, int64(keys*versions), func(ctx context.Context, n int64) error {
		_, err := g.nodes[0].kv.Put(ctx, &etcdserverpb.PutRequest{Key: fmt.Append(nil, "/filled/", order[n]%keys), Value: value})
		return err
	})
}

func wearOfPuts(ctx context.Context, r *runner, g *group) (values, error) {
	if err := g.prepareKeys(ctx, r, 6000, 1); err != nil {
		return nil, err
	}
	return paced{5, 500}.lasting(ctx, g, 5*r.options.duration)
}

func wearOfIdling(ctx context.Context, r *runner, g *group) (values, error) {
	if err := sleep.For(ctx, flushTime); err != nil {
		return nil, err
	}
	return paced{}.lasting(ctx, g, 2*r.options.duration)
}

func wearOfLeases(ctx context.Context, r *runner, g *group) (values, error) {
	err := g.prepare(ctx, r, 20_000, func(ctx context.Context, _ int64) error {
		_, err := etcdserverpb.NewLeaseClient(g.nodes[0].conn).LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{TTL: 30 * 24 * 3600})
		return err
	})
	if err != nil {
		return nil, err
	}
	return paced{}.lasting(ctx, g, 8*r.options.duration)
}

func duringCompaction(ctx context.Context, r *runner, g *group) (values, error) {
	const keys, versions = 30_000, 2
	if err := g.prepareKeys(ctx, r, keys, versions); err != nil {
		return nil, err
	}
	return g.compactDuringPuts(ctx, keys*versions+1)
}

// duringUnevenCompaction fills in transactions, since its syncs are slow from the start.
func duringUnevenCompaction(ctx context.Context, r *runner, g *group) (values, error) {
	const keys, versions, txnPuts = 30_000, 2, 100
	const txns = keys * versions / txnPuts
	order, value := rand.New(rand.NewPCG(1, 1)).Perm(keys*versions), make([]byte, 1000)
	turns := make(chan struct{}, 8) // more at a time could exceed the request timeout
	err := g.prepare(ctx, r, txns, func(ctx context.Context, n int64) error {
		turns <- struct{}{}
		defer func() { <-turns }()
		txn, seen := new(etcdserverpb.TxnRequest), map[int]bool{}
		for _, i := range order[n*txnPuts:][:txnPuts] {
			if seen[i%keys] { // a transaction cannot put a key twice
				continue
			}
			seen[i%keys] = true
			put := &etcdserverpb.PutRequest{Key: fmt.Append(nil, "/filled/", i%keys), Value: value}
			txn.Success = append(txn.Success, &etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: put}})
		}
		_, err := g.nodes[0].kv.Txn(ctx, txn)
		return err
	})
	if err != nil {
		return nil, err
	}
	return g.compactDuringPuts(ctx, txns+1)
}

func (g *group) compactDuringPuts(ctx context.Context, revision int64) (values, error) {
	var took time.Duration
	v, err := paced{50, 500}.during(ctx, g, func() error {
		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		began := time.Now()
		_, err := g.nodes[0].kv.Compact(ctx, &etcdserverpb.CompactionRequest{Revision: revision, Physical: true})
		took = time.Since(began)
		return err
	})
	if err != nil {
		return nil, err
	}
	v[metricCompaction] = took.Seconds()
	return v, nil
}

func fillQuota(ctx context.Context, r *runner, g *group) (values, error) {
	other, err := newRemote(g.nodes[0].address, g.nodes[0].access)
	if err != nil {
		return nil, err
	}
	defer other.conn.Close()
	const valueBytes = 100_000
	value := make([]byte, valueBytes)
	put := func(ctx context.Context, _ int64) error {
		_, err := other.kv.Put(ctx, &etcdserverpb.PutRequest{Key: fmt.Append(nil, "/filled/", rand.IntN(100)), Value: value})
		return err
	}
	if err := g.prepare(ctx, r, cloudQuotaBytes*4/5/valueBytes, put); err != nil {
		return nil, err
	}
	began := time.Now()
	v, err := paced{50, 500}.during(ctx, g, func() error {
		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		err := r.inParallel(ctx, 16, cloudQuotaBytes/valueBytes, put)
		if errors.Is(err, rpctypes.ErrGRPCNoSpace) {
			return nil
		}
		return errors.Join(errors.New("the quota was not reached"), err)
	})
	if err != nil {
		return nil, err
	}
	delete(v, metricDiskEach) // most of it is the other client's
	delete(v, metricFlushesEach)
	v[metricJob] = time.Since(began).Seconds()
	return v, nil
}
