package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
)

// maxScrapeGap is the longest time that one point may cover.
const maxScrapeGap = 3 * scrapeInterval

var errNoMetrics = errors.New("/metrics has none of the expected metrics")

// scraper computes rates for each member before it sums them, so a member that joins or restarts causes no spike.
type scraper struct {
	fetch   fetcher
	sources map[uint64]source // by member ID; only those whose last scrape succeeded
}

// fetcher reads the named samples from the metrics of an endpoint.
type fetcher func(ctx context.Context, endpoint string, names ...string) ([]probe.Sample, error)

func newScraper(cfg client.Config) *scraper {
	return &scraper{fetch: func(ctx context.Context, endpoint string, names ...string) ([]probe.Sample, error) {
		samples, err := probe.FetchMetrics(ctx, cfg, endpoint, names...)
		if err == nil && len(samples) == 0 {
			return nil, errNoMetrics
		}
		return samples, err
	}}
}

// source is the last scrape of one member.
type source struct {
	time   time.Time
	totals counters
	rates  counters         // nil without a comparable earlier scrape
	gauges map[string]int64 // only for Usage
}

// scrape returns the cluster's rates since the previous call, and a line for each member that failed.
func (s *scraper) scrape(ctx context.Context, members []diagnosis.Line) (total counters, failures []string) {
	ctx, cancel := context.WithTimeout(ctx, scrapeInterval)
	defer cancel()
	sources, errs := make([]source, len(members)), make([]error, len(members))
	var fetching sync.WaitGroup
	for i, m := range members {
		if m.Status == nil {
			errs[i] = errors.New("the member is unreachable")
			continue
		}
		sources[i] = s.sources[m.Listed.GetID()]
		fetching.Go(func() { errs[i] = sources[i].update(ctx, s.fetch, m.Endpoint) })
	}
	fetching.Wait()
	total = counters{}
	s.sources = map[uint64]source{}
	for i, m := range members {
		if errs[i] != nil {
			failures = append(failures, fmt.Sprintf("%s: %v", cmp.Or(m.Listed.GetName(), fmt.Sprintf("%x", m.Listed.GetID())), errs[i]))
			continue
		}
		s.sources[m.Listed.GetID()] = sources[i]
		for key, rate := range sources[i].rates {
			total[key] += rate
		}
	}
	return total, failures
}

func (s *source) update(ctx context.Context, fetch fetcher, endpoint string) error {
	now := time.Now().Round(0) // the monotonic clock stops while the machine is suspended, but the counters do not
	samples, err := fetch(ctx, endpoint, handled, requestBuckets, fsyncBuckets, commitBuckets, watchEvents)
	if err != nil {
		return err
	}
	totals := count(samples)
	s.rates = nil
	if gap := now.Sub(s.time); gap > 0 && gap <= maxScrapeGap {
		s.rates = totals.ratesSince(s.totals, gap.Seconds())
	}
	s.time, s.totals = now, totals
	return nil
}
