package rpc

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"quoin.dev/api/usagepb"

	"quoin.dev/server/internal/usage"
)

// Defaults and limits of a usagepb.TopRequest.
const (
	defaultTopSeconds = 10
	defaultTopRows    = 10
	maxTopRows        = 100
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
	}, nil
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
