package longevity

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/bits"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/longevity/aging"
)

const (
	probeKey      = "/probe"
	latencyProbes = 200
	// idleSeconds leaves one second without a late flush or a backup.
	idleSeconds = 3
)

// sample measures the cluster at rest.
func (r *run) sample(ctx context.Context) error {
	m := r.member(permanent)
	s := aging.Sample{Revision: r.compactAt}
	err := cmp.Or(
		measureIdleTraffic(ctx, m.PID(), &s),
		r.measureProcess(ctx, m.Member, &s.Permanent),
		r.measureProcess(ctx, r.member(restarted).Member, &s.Restarted),
		r.measureProcess(ctx, r.backup, &s.Backup),
		r.measureHeap(ctx, m, &s.Permanent),
		r.measureHeap(ctx, r.member(restarted), &s.Restarted),
		r.measureLatency(ctx, &s))
	if err != nil {
		return err
	}
	s.Elapsed = r.elapsed()
	r.write(aging.Entry{Sample: &s})
	return r.saveProfiles(ctx)
}

func (c *cluster) get(ctx context.Context, url string) (body []byte, err error) {
	web := http.Client{Transport: &http.Transport{TLSClientConfig: c.rootTLS, DisableKeepAlives: true, DisableCompression: true}}
	err = retry(ctx, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := web.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("GET %s: %s", url, response.Status)
		}
		body, err = io.ReadAll(response.Body)
		return err
	})
	return body, err
}

func (c *cluster) scrape(ctx context.Context, p *launch.Member) (series, gauges aging.Metrics, err error) {
	text, err := c.get(ctx, p.ClientURL+"/metrics")
	series, gauges = aging.ParseMetrics(string(text))
	return series, gauges, err
}

func (c *cluster) measureProcess(ctx context.Context, p *launch.Member, into *aging.Process) error {
	series, gauges, err := c.scrape(ctx, p)
	into.Series, into.Gauges = len(series), gauges
	return cmp.Or(err, filepath.WalkDir(p.Dir, func(_ string, entry fs.DirEntry, err error) error {
		if os.IsNotExist(err) { // The process deletes files meanwhile.
			return nil
		}
		if err == nil && !awaitsPurge(entry) {
			into.Files++
		}
		return err
	}))
}

// awaitsPurge reports whether a file is a raft snapshot that no purge has seen yet. The number of those follows the write rate.
func awaitsPurge(entry fs.DirEntry) bool {
	const purgeInterval, margin = 30 * time.Second, 5 * time.Second
	if filepath.Ext(entry.Name()) != ".snap" {
		return false
	}
	info, err := entry.Info()
	return err != nil || time.Since(info.ModTime()) < purgeInterval+margin
}

// measureHeap reads the size of the heap after two garbage collections, which it takes to empty a sync.Pool.
func (c *cluster) measureHeap(ctx context.Context, m *member, into *aging.Process) error {
	url := m.ClientURL + "/debug/pprof/heap?gc=1"
	if _, err := c.get(ctx, url); err != nil {
		return err
	}
	text, err := c.get(ctx, url+"&debug=1")
	if err != nil {
		return err
	}
	_, value, _ := strings.Cut(string(text), "\n# HeapAlloc = ")
	if _, err := fmt.Sscan(value, &into.HeapBytes); err != nil {
		return fmt.Errorf("HeapAlloc in the heap profile of %s: %w", m.Name, err)
	}
	return nil
}

// saveProfiles saves profiles of the permanent member after rounds 1, 2, 4 and so on, and after the last one.
func (r *run) saveProfiles(ctx context.Context) error {
	if bits.OnesCount(uint(r.round)) > 1 && r.elapsed() < r.Duration {
		return nil
	}
	for _, kind := range []string{"heap", "goroutine"} {
		profile, err := r.get(ctx, r.member(permanent).ClientURL+"/debug/pprof/"+kind)
		if err := cmp.Or(err, os.WriteFile(filepath.Join(r.Dir, fmt.Sprint(kind, "-", r.round, ".pprof")), profile, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// measureIdleTraffic uses the kernel's counters, because a server's metrics cover only some of its protocols.
func measureIdleTraffic(ctx context.Context, pid int, into *aging.Sample) error {
	for range idleSeconds {
		began := time.Now()
		before, err := transferredBytes(pid)
		if err := cmp.Or(err, sleep.For(ctx, time.Second)); err != nil {
			return err
		}
		after, err := transferredBytes(pid)
		if err != nil {
			return err
		}
		into.IdleBytes = append(into.IdleBytes, float64(after-before)/time.Since(began).Seconds())
	}
	return nil
}

func transferredBytes(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	var read, written int64
	_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &read, &written)
	return read + written, err
}

// measureLatency alternates the three requests, so that the machine's load affects them alike.
func (r *run) measureLatency(ctx context.Context, into *aging.Sample) error {
	m, health := r.member(permanent), grpc_health_v1.NewHealthClient(r.member(replaced).conn)
	var puts, gets, references []time.Duration
	for range latencyProbes {
		err := cmp.Or(
			timed(ctx, &puts, m.Put, &pb.PutRequest{Key: []byte(probeKey)}),
			timed(ctx, &gets, m.Range, &pb.RangeRequest{Key: []byte(probeKey)}),
			timed(ctx, &references, health.Check, &grpc_health_v1.HealthCheckRequest{}))
		if err != nil {
			return err
		}
	}
	into.Put, into.Get, into.Reference = aging.Median(puts), aging.Median(gets), aging.Median(references)
	return nil
}

func timed[Q, R any](ctx context.Context, times *[]time.Duration, send method[Q, R], request Q) error {
	began := time.Now()
	_, err := call(ctx, send, request)
	*times = append(*times, time.Since(began))
	return err
}
