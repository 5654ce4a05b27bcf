package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/observe/top"
)

const (
	// MaxRows is the most rows that a member returns for each order.
	MaxRows = 100
	// spaceRefreshWait is how long a round waits for a new scan of the key space when it can show the previous one.
	spaceRefreshWait = 500 * time.Millisecond
)

// Query selects what a round of Usage fetches.
type Query struct {
	Window time.Duration
	// Member is the name or ID of the only member to query, or "" for all.
	Member string
	Space  bool
	// Scan allows reading all keys, once, if no member reports its space.
	Scan bool
}

// Usage gathers samples for package top. It needs no quorum, except to log in with a password. It is not safe for concurrent use.
type Usage struct {
	ctx     context.Context
	timeout time.Duration
	prober  *probe.Prober
	scraper *scraper

	// The latest successful result of asking for space, and when it arrived.
	space       *usagepb.SpaceResponse
	spaceMember string
	spaceTime   time.Time
	scanned     bool
}

// NewUsage returns a Usage that connects in its first round. timeout limits each request.
func NewUsage(cfg client.Config, timeout time.Duration) *Usage {
	return &Usage{ctx: cmp.Or(cfg.Context, context.Background()), timeout: timeout, prober: probe.New(cfg, timeout), scraper: newScraper(cfg)}
}

// Close closes the connections.
func (u *Usage) Close() { u.prober.Close() }

// Sample runs one round. It fails if no member is reachable, or if the user is not root.
func (u *Usage) Sample(q Query) (s top.Sample, err error) {
	members, err := u.members(q.Member)
	if err != nil {
		return s, err
	}
	// Fewer rows would lose consumers that are spread over the members.
	errs := u.prober.Top(members, &usagepb.TopRequest{WindowSeconds: int64(q.Window.Seconds()), Limit: MaxRows}, u.timeout)
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, rpctypes.ErrPermissionDenied) }); i >= 0 {
		return s, fmt.Errorf("top requires the root role: %w", errs[i])
	}
	var legacy []string
	for i, m := range members {
		source := top.Source{Name: nameOf(m), ID: m.Listed.ID, Endpoint: m.Endpoint, Status: m.Status, Top: m.Top}
		if source.FromMetrics = errors.Is(errs[i], probe.ErrUnsupported); source.FromMetrics {
			legacy = append(legacy, source.Name)
		} else if errs[i] != nil {
			source.Trouble = errs[i].Error()
		}
		s.Sources = append(s.Sources, source)
	}
	u.readMetrics(s.Sources)
	if len(legacy) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("Clients and keys are unknown for %s: etcd, older quoin releases and proxies report only "+
			"totals, which cover the time between two readings of /metrics.", strings.Join(legacy, ", ")))
	}
	if q.Space {
		u.addSpace(&s, members, q.Scan)
	}
	s.Time = time.Now()
	return s, u.ctx.Err()
}

func nameOf(m diagnosis.Member) string { return cmp.Or(m.Listed.Name, fmt.Sprintf("%x", m.Listed.ID)) }

func (u *Usage) members(only string) ([]diagnosis.Member, error) {
	members, err := u.prober.Members()
	if err != nil || only == "" {
		return members, err
	}
	var names []string
	for _, m := range members {
		if only != m.Listed.Name && only != fmt.Sprintf("%x", m.Listed.ID) {
			names = append(names, nameOf(m))
		} else if m.Status == nil {
			return nil, fmt.Errorf("%s is unreachable: %s", only, m.Trouble)
		} else {
			return []diagnosis.Member{m}, nil
		}
	}
	return nil, fmt.Errorf("the cluster has no member %q; its members are %q", only, names)
}

// addSpace asks one member, since all have the same keys. It prefers the one that it asked before, which has a cached result.
func (u *Usage) addSpace(s *top.Sample, members []diagnosis.Member, scan bool) {
	reporting := slices.DeleteFunc(slices.Clone(members), func(m diagnosis.Member) bool { return m.Top == nil || m.Excluded() })
	legacy := slices.IndexFunc(s.Sources, func(s top.Source) bool { return s.FromMetrics })
	var m diagnosis.Member
	var space *usagepb.SpaceResponse
	var err error
	switch {
	case len(reporting) > 0:
		m = reporting[max(slices.IndexFunc(reporting, func(m diagnosis.Member) bool { return nameOf(m) == u.spaceMember }), 0)]
		timeout := u.timeout
		if u.space != nil {
			timeout = min(timeout, spaceRefreshWait)
		}
		if space, err = u.prober.Space(m, timeout); u.space != nil && errors.Is(err, context.DeadlineExceeded) {
			err = nil
		}
	case legacy < 0 || u.space != nil:
	case scan:
		m = members[legacy]
		space, err = u.prober.Scan(m)
	default:
		s.Notes = append(s.Notes, "To measure the current keys by prefix, run top with --scan, which reads them all.")
	}
	if err != nil {
		s.Notes = append(s.Notes, fmt.Sprintf("Failed to measure the space on %s: %v.", nameOf(m), err))
		return
	}
	if space != nil {
		u.space, u.spaceMember, u.spaceTime, u.scanned = space, nameOf(m), time.Now(), len(reporting) == 0
	}
	if u.space != nil {
		age := u.space.AgeSeconds + time.Since(u.spaceTime).Seconds()
		s.Space = &usagepb.SpaceResponse{Header: u.space.Header, AgeSeconds: age, Total: u.space.Total, Largest: u.space.Largest}
		s.SpaceMember, s.Scanned = u.spaceMember, u.scanned
	}
}

// readMetrics fills in the sources that have no Usage service.
func (u *Usage) readMetrics(list []top.Source) {
	sources := make([]source, len(list))
	var fetching sync.WaitGroup
	for i := range list {
		if s := &list[i]; s.FromMetrics {
			sources[i] = u.scraper.sources[s.ID]
			fetching.Go(func() {
				var err error
				if s.Top, err = sources[i].usage(u.ctx, u.scraper.fetch, s.Endpoint, u.timeout); err != nil {
					s.Trouble = err.Error()
				}
			})
		}
	}
	fetching.Wait()
	u.scraper.sources = map[uint64]source{}
	for i, s := range list {
		if s.FromMetrics && s.Top != nil {
			u.scraper.sources[s.ID] = sources[i]
		}
	}
}
