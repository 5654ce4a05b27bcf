package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"google.golang.org/grpc"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
)

const (
	// A cluster is quiet when no member has read quietBytes or used quietCPU in quietTime. Members compare hashes up to 2 s after a
	// compaction.
	quietTime  = 3 * time.Second
	quietBytes = 1 << 20
	quietCPU   = quietTime / 10
	missedPuts = 600
	// costLogBytes of a database, or a third if that is less, arrive as requests, so that the members have a WAL.
	costLogBytes = 200e6
	costTimeout  = 10 * time.Minute
	// repairRow has no result for etcd.
	repairRow = "cost-flip"
)

func costScene() scene {
	const of = "three members with -gb: a follower starts "
	return scene{trio: true, extra: true, once: true, start: startCost, flags: []string{"--snapshot-count=100", "--snapshot-catchup-entries=100"}, rows: []row{
		{"cost-restart", of + "after a clean stop", restartCost},
		{"cost-behind", of + "600 small puts behind a raft log of 100 entries", catchUpCost},
		{repairRow, of + "with a flipped bit in a value; not etcd, which cannot repair it", repairCost},
	}}
}

func startCost(ctx context.Context, r *runner, g *group) error {
	bytes := g.options.gigabytes * 1e9
	logged := min(bytes/3, costLogBytes)
	if err := g.startSized(ctx, g.options.sizedKeys(bytes-logged), 0); err != nil {
		return err
	}
	rest := g.options.sizedKeys(logged)
	rest.KeyBytes++ // other keys
	return r.putInTxns(ctx, g.nodes[0], rest)
}

func restartCost(ctx context.Context, _ *runner, g *group) (values, error) {
	return g.cost(ctx, func(_, _ *node) error { return nil })
}

func catchUpCost(ctx context.Context, _ *runner, g *group) (values, error) {
	return g.cost(ctx, func(leader, _ *node) error { return leader.putSmall(ctx, missedPuts) })
}

func repairCost(ctx context.Context, _ *runner, g *group) (values, error) {
	if !g.contender.isQuoin() {
		return nil, nil
	}
	var damaged *node
	v, err := g.cost(ctx, func(_, n *node) error {
		damaged = n
		return n.flipBit(g.options.valueBytes)
	})
	if err != nil {
		return nil, err
	}
	repairs, err := readMetric(ctx, damaged.ClientURL, `quoin_repairs_total{kind="database"}`)
	if err == nil && repairs == 0 {
		err = errors.New("the member has not repaired its database")
	}
	return v, err
}

// cost stops a follower, and calls meanwhile. It measures the follower's start, and what all members use until the cluster is quiet again.
func (g *group) cost(ctx context.Context, meanwhile func(leader, follower *node) error) (values, error) {
	ctx, cancel := context.WithTimeout(ctx, costTimeout)
	defer cancel()
	leader, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	n, _ := g.splitFollower(leader)
	if err := errors.Join(n.putSmall(ctx, 1), n.Stop(), meanwhile(leader, n)); err != nil {
		return nil, err
	}
	before, err := g.quietUsage(ctx)
	if err != nil {
		return nil, err
	}
	took, err := n.start(ctx)
	if err != nil {
		return nil, err
	}
	after, err := g.quietUsage(ctx)
	v := values{metricJob: took.Seconds()}
	for i, u := range after {
		cpu := (u.cpu - before[i].cpu).Seconds()
		if g.nodes[i] == n {
			v[metricMemberCPU], v[metricAnon], v[metricDatabase] = cpu, mebi(u.memory.Anon), mebi(u.databaseBytes)
		} else {
			v[metricPeerCPU] = max(v[metricPeerCPU], cpu)
			v[metricSentMiB] += mebi(u.io.Written - before[i].io.Written)
		}
	}
	return v, err
}

// quietUsage returns the usage of each member once the cluster is quiet. That of a stopped member is zero.
func (g *group) quietUsage(ctx context.Context) ([]usage, error) {
	all := make([]usage, len(g.nodes))
	for {
		quiet := true
		for i, n := range g.nodes {
			if !n.Running() {
				continue
			}
			u, err := readUsage([]*member{n.member})
			if err != nil {
				return nil, err
			}
			quiet = quiet && !all[i].at.IsZero() && u[0].io.Read-all[i].io.Read < quietBytes && u[0].cpu-all[i].cpu < quietCPU
			all[i] = u[0]
		}
		if quiet {
			return all, nil
		}
		if err := sleep.For(ctx, quietTime); err != nil {
			return nil, err
		}
	}
}

func (n *node) putSmall(ctx context.Context, times int) (err error) {
	for i := 0; i < times && err == nil; i++ {
		_, err = n.kv.Put(ctx, &etcdserverpb.PutRequest{Key: []byte("small"), Value: make([]byte, writtenBytes)}, grpc.WaitForReady(true))
	}
	return err
}

// flipBit damages a value that writeDatabase has written.
func (m *member) flipBit(valueBytes int) error {
	size, err := m.databaseBytes()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(m.DB(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	part := make([]byte, 1<<20)
	if _, err := f.ReadAt(part, size/2); err != nil {
		return err
	}
	at := bytes.Index(part, sizedValue(valueBytes))
	if at < 0 {
		return errors.New("found no value in the middle of the database")
	}
	_, err = f.WriteAt([]byte{part[at] ^ 1}, size/2+int64(at))
	return err
}
