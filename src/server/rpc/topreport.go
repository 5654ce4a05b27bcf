package rpc

import (
	"cmp"
	"context"
	"maps"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"quoin.dev/api/usagepb"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/usage"
	"quoin.dev/storage/state/apply"
)

// Defaults and limits of a usagepb.TopRequest.
const (
	defaultTopSeconds = 10
	defaultTopRows    = 10
	maxTopRows        = 100
)

// A member counts as overloaded for overloadedFor after memory was short, and while overloadedWaiting requests wait. A few large reads
// that wait for their turn are normal.
const (
	overloadedFor     = 5 * time.Second
	overloadedWaiting = 32
)

// Top uses only local state, so that it works without a quorum.
func (t *top) Top(_ context.Context, r *usagepb.TopRequest) (*usagepb.TopResponse, error) {
	seconds := min(cmp.Or(max(r.WindowSeconds, 0), defaultTopSeconds), int64(usage.MaxWindow/time.Second))
	limit := int(min(cmp.Or(max(r.Limit, 0), defaultTopRows), maxTopRows))
	report := t.tracker.Report(time.Duration(seconds)*time.Second, limit)
	return &usagepb.TopResponse{
		Header:        t.who.m.Header(0),
		WindowSeconds: report.Window.Seconds(),
		Total:         wireCost(report.Total),
		Clients:       wireConsumers(report.Rows[usage.Clients]),
		Prefixes:      wireConsumers(report.Rows[usage.Prefixes]),
		Keys:          wireConsumers(report.Rows[usage.Keys]),
		Methods:       wireConsumers(report.Rows[usage.Methods]),
		Activities:    wireConsumers(report.Rows[usage.Activities]),
		Watchers:      t.watchers(limit),
		Memory:        wireMemory(t.who.m.Budget.Stats(), t.who.m.Budget.Clients(), limit),
	}, nil
}

// Space walks the index, and reads nothing from the database.
func (t *top) Space(ctx context.Context, _ *usagepb.SpaceRequest) (*usagepb.SpaceResponse, error) {
	response, err := t.space.Get(ctx, func(ctx context.Context) (response *usagepb.SpaceResponse, err error) {
		err = t.who.m.Read(func(state *apply.State) error {
			header := t.who.m.Header(state.KV.Revision())
			var builder usagepb.SpaceBuilder
			if err := state.KV.Space(ctx, builder.Add); err != nil {
				return err
			}
			response = builder.Response()
			response.Header = header
			return nil
		})
		return response, err
	})
	return response, toWire(err)
}

// wireMemory sums the connections of each host, and lists the limit hosts that hold the most.
func wireMemory(stats budget.Stats, connections []budget.ClientStats, limit int) *usagepb.Memory {
	m := &usagepb.Memory{
		LimitBytes: stats.LimitBytes, ProcessBytes: processBytes(), ClientLimitBytes: stats.ClientLimitBytes,
		Overloaded:      time.Since(stats.ShortAt) < overloadedFor || stats.Waiting >= overloadedWaiting,
		WaitingRequests: int64(stats.Waiting), RefusedRequests: int64(stats.Refused + stats.TooLarge), ResetStreams: int64(stats.Reset),
	}
	for _, bytes := range stats.UsedBytes {
		m.ClientBytes += bytes
	}
	hosts := map[string]*usagepb.Holder{}
	for _, c := range connections {
		host, _ := hostOf(c.Addr)
		if hosts[host] == nil {
			hosts[host] = &usagepb.Holder{Address: host}
		}
		hosts[host].HeldBytes += c.UsedBytes
		hosts[host].Calls += int64(c.Calls)
	}
	m.Holders = slices.SortedFunc(maps.Values(hosts), func(a, b *usagepb.Holder) int { return cmp.Compare(b.HeldBytes, a.HeldBytes) })
	m.Holders = m.Holders[:min(len(m.Holders), limit)]
	return m
}

// processBytes returns the memory that the Go runtime holds, to which the limit applies.
func processBytes() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

// watchers sums the watch streams of each client, and returns the limit worst clients.
func (t *top) watchers(limit int) []*usagepb.Watchers {
	t.mu.Lock()
	streams := slices.Collect(maps.Values(t.watches))
	t.mu.Unlock()
	clients := map[usage.Client]*usagepb.Watchers{}
	for _, s := range streams {
		w := clients[s.client]
		if w == nil {
			w = &usagepb.Watchers{Client: wireClient(s.client)}
			clients[s.client] = w
		}
		lag := s.stream.Lag()
		w.Streams++
		w.Watchers += int64(lag.Watchers)
		w.LaggingWatchers += int64(lag.Behind)
		w.QueuedBytes += int64(lag.QueuedBytes)
		if lag.Full {
			w.SlowStreams++
		}
		if lag.Revisions > w.LagRevisions {
			w.LagRevisions, w.Key = lag.Revisions, []byte(lag.Key[:min(len(lag.Key), usagepb.MaxKeyBytes)])
		}
	}
	list := slices.SortedFunc(maps.Values(clients), func(a, b *usagepb.Watchers) int {
		return cmp.Or(cmp.Compare(b.SlowStreams, a.SlowStreams), cmp.Compare(b.LagRevisions, a.LagRevisions), cmp.Compare(b.Watchers, a.Watchers))
	})
	return list[:min(len(list), limit)]
}

func wireConsumers(rows []usage.Row) []*usagepb.Consumer {
	list := make([]*usagepb.Consumer, len(rows))
	for i, r := range rows {
		list[i] = &usagepb.Consumer{Client: wireClient(r.Client), Method: r.Method, Key: []byte(r.Key), Port: uint32(r.Port), Cost: wireCost(r.Cost)}
	}
	return list
}

// wireClient repairs names that are not UTF-8, for which a protobuf library would reject the whole response.
func wireClient(c usage.Client) *usagepb.Client {
	if c == (usage.Client{}) {
		return nil
	}
	valid := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), usagepb.MaxKeyBytes)], "\ufffd") }
	return &usagepb.Client{Address: valid(c.Address), User: valid(c.User), Certificate: valid(c.Certificate)}
}

func wireCost(c usage.Cost) *usagepb.Cost {
	return &usagepb.Cost{
		Requests: c.Requests, Errors: c.Errors, ReceivedBytes: c.ReceivedBytes, SentBytes: c.SentBytes,
		Seconds: c.Seconds, PeakMemoryBytes: int64(c.PeakMemoryBytes),
	}
}
