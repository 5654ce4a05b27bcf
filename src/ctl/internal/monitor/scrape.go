package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/diagnosis"
	"quoin.dev/ctl/internal/metrics"
)

// maxScrapeGap is the longest time that one point may cover.
const maxScrapeGap = 3 * scrapeInterval

var errNoMetrics = errors.New("/metrics has none of the expected metrics")

// scraper computes rates for each member before it sums them, so a member that joins or restarts causes no spike.
type scraper struct {
	cfg     client.Config
	sources map[uint64]*source // by member ID; only those whose last scrape succeeded
}

// source is the connection to one member and its last scrape.
type source struct {
	client *http.Client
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
		sources[i] = s.source(m.Listed.GetID())
		fetching.Go(func() { errs[i] = sources[i].update(ctx, s.url(m.Endpoint)) })
	}
	fetching.Wait()
	total = counters{}
	working := map[uint64]*source{}
	for i, m := range members {
		if errs[i] != nil {
			failures = append(failures, fmt.Sprintf("%s: %v", cmp.Or(m.Listed.GetName(), fmt.Sprintf("%x", m.Listed.GetID())), errs[i]))
			continue
		}
		working[m.Listed.GetID()] = &sources[i]
		for key, rate := range sources[i].rates {
			total[key] += rate
		}
	}
	s.keep(working)
	return total, failures
}

func (s *scraper) url(endpoint string) string {
	return metrics.URL(endpoint, s.cfg.TLS != nil || s.cfg.GetTLS != nil)
}

// source returns a copy of the member's source, or a new one with the current TLS settings.
func (s *scraper) source(id uint64) source {
	if known := s.sources[id]; known != nil {
		return *known
	}
	secure := s.cfg.TLS
	if s.cfg.GetTLS != nil {
		secure = s.cfg.GetTLS()
	}
	return source{client: &http.Client{
		Transport: &http.Transport{TLSClientConfig: secure.Clone(), TLSHandshakeTimeout: scrapeInterval, IdleConnTimeout: maxScrapeGap},
		// A member must not direct requests with the operator's certificate to other hosts.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// keep replaces the sources and closes the connections of those that are gone.
func (s *scraper) keep(sources map[uint64]*source) {
	for id, old := range s.sources {
		if sources[id] == nil {
			old.client.CloseIdleConnections()
		}
	}
	s.sources = sources
}

func (s *source) update(ctx context.Context, url string) error {
	now := time.Now().Round(0) // the monotonic clock stops while the machine is suspended, but the counters do not
	samples, err := metrics.Fetch(ctx, s.client, url, handled, requestBuckets, fsyncBuckets, commitBuckets, watchEvents)
	if err != nil || len(samples) == 0 {
		s.client.CloseIdleConnections()
		return cmp.Or(err, errNoMetrics)
	}
	totals := count(samples)
	s.rates = nil
	if gap := now.Sub(s.time); gap > 0 && gap <= maxScrapeGap {
		s.rates = totals.ratesSince(s.totals, gap.Seconds())
	}
	s.time, s.totals = now, totals
	return nil
}
