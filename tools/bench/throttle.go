package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/tools/bench/load"
)

const (
	burstTime       = 15 * time.Second
	burstValueBytes = 100_000
	burstKeys       = 100
	// killDelay is how long after the burst a healthy follower is killed.
	killDelay = 2 * time.Second
	// afterKillTimeout bounds the put that follows. A put that fails counts as this long.
	afterKillTimeout = 10 * time.Second
)

// throttleRow measures a member whose device is slower than one of its clients.
type throttleRow struct {
	writes cgroup.IO // each second
	leader bool      // the member leads when the burst begins
}

func throttleScenes() (scenes []scene) {
	add := func(name, limit, role string, writes cgroup.IO) {
		help := fmt.Sprintf("small requests beside a bulk writer, at a %s whose disk takes %s", role, limit)
		r := row{"throttle-" + name + "-" + role, help, throttleRow{writes, role == "leader"}.measure}
		scenes = append(scenes, scene{rows: []row{r}, trio: true, extra: true, once: true, site: site{throttled: true}})
	}
	add("1mb", "1 MB/s", "follower", cgroup.IO{Bytes: 1e6})
	add("1mb", "1 MB/s", "leader", cgroup.IO{Bytes: 1e6})
	add("4mb", "4 MB/s", "follower", cgroup.IO{Bytes: 4e6})
	add("60iops", "60 writes a second", "follower", cgroup.IO{Operations: 60})
	return scenes
}

func (row throttleRow) measure(ctx context.Context, r *runner, g *group) (_ values, err error) {
	slow, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	if !row.leader {
		slow, _ = g.splitFollower(slow)
	}
	if err := sleep.For(ctx, r.options.warmup); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, slow.throttle.Lift()) }()

	// Small requests may outlast the burst by seconds, which must not delay the kill.
	var (
		loading sync.WaitGroup
		small   endpointResult
		bulk    bulkResult
		loadErr error
	)
	v, err := paced{}.during(ctx, g, func() error {
		bursting, ended := context.WithCancel(ctx)
		loading.Go(func() {
			defer ended()
			small, loadErr = loadEndpoint(ctx, slow.remote, paced{50, 256}, func() (err error) {
				defer ended()
				bulk, err = row.burst(ctx, slow)
				return err
			})
		})
		<-bursting.Done()
		return sleep.For(ctx, killDelay)
	})
	var afterKill time.Duration
	if err == nil {
		afterKill, err = g.putAfterKill(ctx, slow)
	}
	loading.Wait()
	if err := errors.Join(err, loadErr); err != nil {
		return nil, err
	}

	if first := cmp.Or(small.puts.first, small.gets.first, bulk.first); first != nil {
		r.note("first error: %v", first)
	}
	if afterKill == afterKillTimeout {
		r.note("no put succeeded within %v after the kill", afterKillTimeout)
	}
	small.addTo(v)
	all := timings{took: slices.Sorted(slices.Values(slices.Concat(small.puts.took, small.gets.took)))}
	v[metricRequestP99], v[metricRequestMax] = all.percentile(99), all.percentile(100)
	v[metricBulkRate], v[metricBulkFailed] = float64(bulk.succeeded)*burstValueBytes/1e6/burstTime.Seconds(), float64(bulk.failed)
	v[metricPutAfterKill] = milliseconds(afterKill)
	return v, nil
}

// burst throttles a member's disk, and writes through that member. The disk stays throttled.
func (row throttleRow) burst(ctx context.Context, slow *node) (bulkResult, error) {
	if s, err := slow.status(ctx); err != nil || (s.Leader == s.Header.MemberId) != row.leader {
		return bulkResult{}, cmp.Or(err, errors.New("the leader has changed before the burst"))
	}
	verify, err := slow.throttle.Limit(cgroup.IOLimit{Write: row.writes})
	if err != nil {
		return bulkResult{}, err
	}
	result, err := writeBulk(ctx, slow.address, 1, burstTime)
	if err == nil {
		_, err = verify()
	}
	return result, err
}

// putAfterKill kills a follower other than slow, so that a commit needs slow's disk. It returns the time until a put succeeds
// on the third member, at most afterKillTimeout.
func (g *group) putAfterKill(ctx context.Context, slow *node) (time.Duration, error) {
	peers := slices.DeleteFunc(slices.Clone(g.nodes), func(n *node) bool { return n == slow })
	killed, survivor := peers[0], peers[1]
	s, err := killed.status(ctx)
	if err != nil {
		return 0, err
	}
	if s.Leader == s.Header.MemberId {
		killed, survivor = survivor, killed
	}
	if err := killed.Kill(); err != nil {
		return 0, err
	}
	began := time.Now()
	putting, cancel := context.WithTimeout(ctx, afterKillTimeout)
	defer cancel()
	put := &etcdserverpb.PutRequest{Key: []byte("/after-kill")}
	if until(putting, "a put", func() bool { return survivor.put(putting, put) == nil }) != nil {
		return afterKillTimeout, ctx.Err()
	}
	return time.Since(began), nil
}

// bulkResult counts the puts that ended in time.
type bulkResult struct {
	succeeded, failed int
	first             error
}

// writeBulk puts large values for some time, on its own connection. Each writer sends its next put as soon as the last one has ended.
func writeBulk(ctx context.Context, address string, writers int, d time.Duration) (result bulkResult, err error) {
	to, err := newRemote(address, load.Access{})
	if err != nil {
		return result, err
	}
	defer to.conn.Close()
	// A deadline would reach the member, which could then refuse the last put.
	running, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(d, stop).Stop()
	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards result
	)
	value := make([]byte, burstValueBytes)
	for range writers {
		wg.Go(func() {
			for n := 0; ; n++ {
				call, cancel := context.WithTimeout(running, endpointTimeout)
				err := to.put(call, &etcdserverpb.PutRequest{Key: fmt.Append(nil, "/bulk/", n%burstKeys), Value: value})
				cancel()
				if running.Err() != nil {
					return
				}
				mu.Lock()
				if err != nil {
					result.failed, result.first = result.failed+1, cmp.Or(result.first, err)
				} else {
					result.succeeded++
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return result, ctx.Err()
}
