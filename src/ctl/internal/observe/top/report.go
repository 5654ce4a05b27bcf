// Package top merges what members report about their clients and keys, and presents it for `quoinctl top` and the console.
//
// A Sample holds the members' responses. A Report merges and ranks them, and is also the JSON output. Its Tables are what people
// see: plain text, with every key and name made safe to display. A Screen fits them into a terminal.
package top

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
)

// Sample is one round of responses.
type Sample struct {
	Time    time.Time
	Sources []Source
	// Space comes from the member SpaceMember, and may be nil. Scanned means that it covers only the current keys.
	Space       *usagepb.SpaceResponse
	SpaceMember string
	Scanned     bool
	// Notes say what is missing, and why.
	Notes []string
}

// Source is what one member reported.
type Source struct {
	Name, Endpoint string
	ID             uint64
	Status         *pb.StatusResponse   // nil if the member is unreachable
	Top            *usagepb.TopResponse // nil if Trouble is set
	// FromMetrics means that the member has no Usage service, and that Top holds what its /metrics reveal.
	FromMetrics bool
	Trouble     string
}

// Report is the load of a cluster. Lists are ranked, heaviest first.
type Report struct {
	Time time.Time `json:"time"`
	// WindowSeconds is the longest period that a member's rates cover.
	WindowSeconds float64    `json:"window_seconds"`
	Sort          Order      `json:"sort"`
	Total         Load       `json:"total"`
	Members       []Member   `json:"members"`
	Clients       []Consumer `json:"clients"`
	Prefixes      []Consumer `json:"prefixes"`
	Keys          []Consumer `json:"keys"`
	Methods       []Consumer `json:"methods"`
	Watchers      []Watchers `json:"watchers"`
	Space         *Space     `json:"space"`
	Notes         []string   `json:"notes"`
}

// Member is the load of one member.
type Member struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Endpoint string `json:"endpoint"`
	// Source is "usage", "metrics", or "" if Error says why there is no data.
	Source string `json:"source"`
	Error  string `json:"error"`
	Load
	Overloaded       bool  `json:"overloaded"`
	ProcessBytes     int64 `json:"process_bytes"`
	MemoryLimitBytes int64 `json:"memory_limit_bytes"`
	HeldLimitBytes   int64 `json:"held_limit_bytes"`
	WaitingRequests  int64 `json:"waiting_requests"`
	RefusedRequests  int64 `json:"refused_requests"`
	ResetStreams     int64 `json:"reset_streams"`
	DBSize           int64 `json:"db_size"`
	DBSizeQuota      int64 `json:"db_size_quota"`
}

// Client identifies a client.
type Client struct {
	Address     string `json:"address,omitempty"`
	User        string `json:"user,omitempty"`
	Certificate string `json:"certificate,omitempty"`
}

func clientOf(c *usagepb.Client) Client {
	return Client{c.GetAddress(), c.GetUser(), c.GetCertificate()}
}

// Key is a key or a prefix. JSON has it in base64, as in the output of other commands, and as text with escapes.
type Key struct {
	Key  []byte `json:"key,omitempty"`
	Text string `json:"key_text,omitempty"`
}

// Consumer is a client, a prefix, a key, a method, or what a client does.
type Consumer struct {
	Client
	Port   uint32 `json:"port,omitempty"`
	Method string `json:"method,omitempty"`
	Key
	// Share is its part of the total by the report's order, from 0 to 1.
	Share float64 `json:"share"`
	Load
	// Mostly is the heaviest activity of a client, or the key that causes most of a prefix's load.
	Mostly *Consumer `json:"mostly,omitempty"`
}

// Watchers is the state of a client's watch streams on one member. See usagepb.Watchers.
type Watchers struct {
	Client
	Member          string `json:"member"`
	Streams         int64  `json:"streams"`
	Watchers        int64  `json:"watchers"`
	SlowStreams     int64  `json:"slow_streams"`
	LaggingWatchers int64  `json:"lagging_watchers"`
	LagRevisions    int64  `json:"lag_revisions"`
	QueuedBytes     int64  `json:"queued_bytes"`
	Key
}

// NewReport merges a sample, and keeps the first limit rows of each list.
func NewReport(s Sample, order Order, limit int) *Report {
	r := &Report{Time: s.Time, Sort: order, Members: []Member{}, Notes: append([]string{}, s.Notes...)}
	for _, source := range s.Sources {
		m := newMember(source)
		r.Members = append(r.Members, m)
		r.Total.add(m.Load)
		r.WindowSeconds = max(r.WindowSeconds, source.Top.GetWindowSeconds())
	}
	r.Clients = head(r.rank(withHeld(merge(s, (*usagepb.TopResponse).GetClients), s)), limit)
	r.Prefixes = head(r.rank(merge(s, (*usagepb.TopResponse).GetPrefixes)), limit)
	r.Methods = head(r.rank(merge(s, (*usagepb.TopResponse).GetMethods)), limit)
	keys := r.rank(merge(s, (*usagepb.TopResponse).GetKeys))
	r.Keys = head(keys, limit)
	r.explain(r.rank(merge(s, (*usagepb.TopResponse).GetActivities)), keys)
	r.Watchers = head(watchers(s), limit)
	if s.Space != nil {
		r.Space = newSpace(s, limit)
	}
	return r
}

func newMember(s Source) Member {
	memory := s.Top.GetMemory()
	m := Member{
		Name: s.Name, ID: fmt.Sprintf("%x", s.ID), Endpoint: s.Endpoint, Error: s.Trouble, Load: loadOf(s.Top.GetTotal(), s.Top),
		Overloaded: memory.GetOverloaded(), ProcessBytes: memory.GetProcessBytes(), MemoryLimitBytes: memory.GetLimitBytes(),
		HeldLimitBytes: memory.GetClientLimitBytes(), WaitingRequests: memory.GetWaitingRequests(),
		RefusedRequests: memory.GetRefusedRequests(), ResetStreams: memory.GetResetStreams(),
		DBSize: s.Status.GetDbSize(), DBSizeQuota: s.Status.GetDbSizeQuota(),
	}
	m.HeldBytes = memory.GetClientBytes()
	switch {
	case s.Top == nil:
	case s.FromMetrics:
		m.Source = fromMetrics
	default:
		m.Source = fromUsage
	}
	return m
}

// The values of Member.Source.
const (
	fromUsage   = "usage"
	fromMetrics = "metrics"
)

// merge sums one list over the members.
func merge(s Sample, list func(*usagepb.TopResponse) []*usagepb.Consumer) []Consumer {
	type identity struct {
		Client
		method, key string
	}
	sums := map[identity]Consumer{}
	for _, source := range s.Sources {
		for _, c := range list(source.Top) {
			id := identity{clientOf(c.Client), c.Method, string(c.Key)}
			sum := Consumer{Client: id.Client, Port: c.Port, Method: c.Method, Key: newKey(c.Key), Load: sums[id].Load}
			sum.add(loadOf(c.Cost, source.Top))
			sums[id] = sum
		}
	}
	return slices.Collect(maps.Values(sums))
}

// minHeldBytes is the memory from which a host is listed although it has sent no recent request.
const minHeldBytes = 64 << 10

// withHeld adds the memory that hosts hold. Members know it by address only, so it goes to the host's client with the most traffic.
func withHeld(clients []Consumer, s Sample) []Consumer {
	slices.SortFunc(clients, func(a, b Consumer) int { return cmp.Or(cmp.Compare(b.bytes(), a.bytes()), compareNames(a, b)) })
	for _, source := range s.Sources {
		for _, h := range source.Top.GetMemory().GetHolders() {
			if i := slices.IndexFunc(clients, func(c Consumer) bool { return c.Address == h.Address }); i >= 0 {
				clients[i].HeldBytes += h.HeldBytes
			} else if h.HeldBytes >= minHeldBytes {
				clients = append(clients, Consumer{Client: Client{Address: h.Address}, Load: Load{HeldBytes: h.HeldBytes}})
			}
		}
	}
	return clients
}

func (r *Report) rank(list []Consumer) []Consumer {
	for i := range list {
		list[i].Share = list[i].shareOf(r.Total, r.Sort)
	}
	slices.SortFunc(list, func(a, b Consumer) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(b.bytes(), a.bytes()), compareNames(a, b))
	})
	return list
}

func compareNames(a, b Consumer) int {
	return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.User, b.User), cmp.Compare(a.Certificate, b.Certificate),
		cmp.Compare(a.Method, b.Method), cmp.Compare(a.Text, b.Text))
}

// explain sets Mostly from the ranked lists of activities and keys.
func (r *Report) explain(activities, keys []Consumer) {
	for i, c := range r.Clients {
		if j := slices.IndexFunc(activities, func(a Consumer) bool { return a.Client == c.Client }); j >= 0 {
			r.Clients[i].Mostly = &activities[j]
		}
	}
	for _, k := range slices.Backward(keys) {
		// A key counts toward the longest prefix. Shorter ones are those of ranges.
		var owner *Consumer
		for i, p := range r.Prefixes {
			if p.Text != "" && strings.HasPrefix(string(k.Key.Key), string(p.Key.Key)) && (owner == nil || len(p.Key.Key) > len(owner.Key.Key)) {
				owner = &r.Prefixes[i]
			}
		}
		if owner != nil && k.Share > owner.Share/2 && k.Share <= owner.Share*(1+rounding) {
			owner.Mostly = &k
		}
	}
}

// rounding allows for sums of the same numbers in different orders.
const rounding = 1e-9

func watchers(s Sample) []Watchers {
	var list []Watchers
	for _, source := range s.Sources {
		for _, w := range source.Top.GetWatchers() {
			list = append(list, Watchers{
				Client: clientOf(w.Client), Member: source.Name, Streams: w.Streams, Watchers: w.Watchers, SlowStreams: w.SlowStreams,
				LaggingWatchers: w.LaggingWatchers, LagRevisions: w.LagRevisions, QueuedBytes: w.QueuedBytes, Key: newKey(w.Key),
			})
		}
	}
	slices.SortStableFunc(list, func(a, b Watchers) int {
		return cmp.Or(cmp.Compare(b.SlowStreams, a.SlowStreams), cmp.Compare(b.LagRevisions, a.LagRevisions),
			cmp.Compare(b.Watchers, a.Watchers), compareNames(Consumer{Client: a.Client}, Consumer{Client: b.Client}))
	})
	return list
}

// head returns at most n elements. The result is never nil, so that JSON has a list.
func head[T any](list []T, n int) []T { return append([]T{}, list[:min(len(list), n)]...) }
