package top

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/olekukonko/tablewriter/pkg/twwidth"

	"quoin.dev/api/usagepb"
)

type (
	consumers = []*usagepb.Consumer
	cost      = usagepb.Cost
)

var (
	lister = &usagepb.Client{Address: "192.0.2.7", User: "ci"}
	writer = &usagepb.Client{Address: "192.0.2.5", Certificate: "apiserver"}
)

func space() *usagepb.SpaceResponse {
	var b usagepb.SpaceBuilder
	b.Add([]byte("/registry/configmaps/big"), 1e5, 279e5, 280)
	b.Add([]byte("/registry/configmaps/small"), 1e3, 0, 1)
	b.Add([]byte("/registry/pods/a/1"), 1e6, 0, 1)
	b.Add([]byte("/registry/pods/a/2"), 1e6, 0, 1)
	b.Add([]byte("/registry/pods/b"), 1e6, 0, 1)
	b.Add([]byte("other"), 0, 25e5, 2)
	return b.Response()
}

// sample has two members with different windows, and one that is down.
func sample() Sample {
	lists, puts := &cost{Requests: 20, SentBytes: 9e8, Seconds: 30, PeakMemoryBytes: 45e6}, &cost{Requests: 980, ReceivedBytes: 1e8, Seconds: 10}
	return Sample{Space: space(), SpaceMember: "m1", Sources: []Source{
		{Name: "m1", Top: &usagepb.TopResponse{
			WindowSeconds: 10, Total: &cost{Requests: 1000, ReceivedBytes: 1e8, SentBytes: 9e8, Seconds: 40, PeakMemoryBytes: 45e6},
			Clients:  consumers{{Client: writer, Cost: puts}, {Client: lister, Cost: lists}},
			Prefixes: consumers{{Cost: lists}, {Key: []byte("/registry/configmaps/"), Cost: puts}},
			Keys:     consumers{{Key: []byte("/registry/configmaps/big"), Cost: puts}},
			Activities: consumers{
				{Client: lister, Method: "Range", Port: 4000, Cost: lists}, {Client: writer, Method: "Put", Key: []byte("/registry/configmaps/"), Cost: puts},
			},
			Watchers: []*usagepb.Watchers{{Client: lister, Streams: 2, Watchers: 3, SlowStreams: 1, LaggingWatchers: 1, LagRevisions: 70, Key: []byte("/a/")}},
			Memory: &usagepb.Memory{Overloaded: true, ClientBytes: 4e8, ClientLimitBytes: 5e8, Holders: []*usagepb.Holder{
				{Address: "192.0.2.7", HeldBytes: 3e8}, {Address: "192.0.2.9", HeldBytes: 1e8}, {Address: "192.0.2.1", HeldBytes: 100},
			}},
		}},
		{Name: "m2", Top: &usagepb.TopResponse{WindowSeconds: 5, Total: &cost{Requests: 500}, Clients: consumers{{Client: writer, Cost: &cost{Requests: 500}}}}},
		{Name: "m3", Trouble: "connection refused"},
	}}
}

func TestOverview(t *testing.T) {
	var got strings.Builder
	if err := NewReport(sample(), ByShare, 10).WriteText(&got, Overview, 0); err != nil {
		t.Fatal(err)
	}
	const want = `Last 10s: 200 requests/s, 10 MB/s in, 90 MB/s out
No data from m3: connection refused.

MEMBER  STATE       REQ/S  BYTES/S           HELD
m1      overloaded    100   100 MB  400 MB/500 MB
m2      ok            100        -              -
m3      no data         -        -              -

CLIENT     USER  CERTIFICATE  SHARE  REQ/S  BYTES/S  TIME/S    HELD   PEAK  PORT  MOSTLY
192.0.2.5  -     apiserver      99%    198    10 MB   1.0 s       -      -     -  Put /registry/configmaps/
192.0.2.7  ci    -              90%    2.0    90 MB   3.0 s  300 MB  45 MB  4000  Range (all keys)
192.0.2.9  -     -              25%      -        -       -  100 MB      -     -  -

PREFIX                 SHARE  REQ/S  BYTES/S  TIME/S   PEAK  MOSTLY
(all keys)               90%    2.0    90 MB   3.0 s  45 MB  -
/registry/configmaps/    49%     98    10 MB   1.0 s      -  /registry/configmaps/big

WATCHING CLIENT  USER  MEMBER  STATE  STREAMS  WATCHERS  LAGGING  REVS BEHIND  KEY
192.0.2.7        ci    m1      slow         2         3        1           70  /a/

SPACE (34 MB with history)  SHARE    SIZE    LIVE  HISTORY  KEYS  REVISIONS
/registry/configmaps/big      84%   28 MB  100 kB    28 MB     1        280
/registry/pods/                9%  3.0 MB  3.0 MB        -     3          3
  /registry/pods/a/            6%  2.0 MB  2.0 MB        -     2          2
    /registry/pods/a/1         3%  1.0 MB  1.0 MB        -     1          1
    /registry/pods/a/2         3%  1.0 MB  1.0 MB        -     1          1
  /registry/pods/b             3%  1.0 MB  1.0 MB        -     1          1
other                          7%  2.5 MB       -   2.5 MB     0          2
/registry/configmaps/small    <1%  1.0 kB  1.0 kB        -     1          1
`
	if got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", got.String(), want)
	}
}

func TestOrders(t *testing.T) {
	for order, want := range map[Order]string{ByRequests: "192.0.2.5", ByBytes: "192.0.2.7", ByTime: "192.0.2.7", ByMemory: "192.0.2.7"} {
		if got := NewReport(sample(), order, 1).Clients; len(got) != 1 || got[0].Address != want {
			t.Errorf("by %s: got %+v, want %s", order, got, want)
		}
	}
}

func TestEmptyReportHasLists(t *testing.T) {
	document, err := json.Marshal(NewReport(Sample{Sources: []Source{{Top: &usagepb.TopResponse{}}}}, ByShare, 1))
	if err != nil || strings.Count(string(document), "null") != 1 || !strings.Contains(string(document), `"space":null`) {
		t.Errorf("got %s, %v", document, err)
	}
}

func TestTopConsumers(t *testing.T) {
	// largest takes the sizes of two events, two pods and a secret.
	largest := func(sizes ...int64) string {
		var b usagepb.SpaceBuilder
		for i, key := range []string{"events/a", "events/b", "pods/a", "pods/b", "secrets/a"} {
			b.Add([]byte("/registry/"+key), sizes[i], 0, 1)
		}
		return LargestConsumer(b.Response())
	}
	for _, c := range [][2]string{
		{LargestConsumer(space()), "key /registry/configmaps/big, with 28 MB (84%), of which 28 MB is history"},
		{largest(20, 20, 15, 15, 30), "prefix /registry/events/, with 40 B (40%), of which 0 B is history"},
		{largest(5, 5, 15, 15, 60), "key /registry/secrets/a, with 60 B (60%), of which 0 B is history"},
		{LargestConsumer(&usagepb.SpaceResponse{}), ""},
		{HeaviestClient(sample().Sources[0].Top), "192.0.2.7 (user ci), which holds 300 MB and transfers 90 MB/s, mostly with Range (all keys)"},
		{HeaviestClient(&usagepb.TopResponse{}), ""},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

var lineStart = regexp.MustCompile(`\x1b\[\d+;1H\x1b\[K\x1b\[[\d;]*m`)

// shown returns the lines of a frame without its own escape sequences.
func shown(s *Screen, width, height int) []string {
	lines := lineStart.Split(s.Frame(width, height), -1)[1:]
	for i := range lines {
		lines[i] = strings.TrimSuffix(lines[i], "\x1b[m")
	}
	return lines
}

func TestFramesFitAndAreSafe(t *testing.T) {
	const hostile = "\x1b[2J\r\n\x00\xff\u202e\u009b"
	s := sample()
	r := s.Sources[0].Top
	r.Clients[0].Client = &usagepb.Client{Address: hostile, User: hostile, Certificate: hostile + "."}
	r.Prefixes[0].Key, r.Keys[0].Key, r.Watchers[0].Key = []byte(hostile), []byte(strings.Repeat("鍵", 70)), []byte(hostile)
	r.Activities[0].Method, r.Methods = hostile, consumers{{Method: hostile}}
	s.Space.Largest[1].Key, s.Sources[2].Name, s.Sources[2].Trouble, s.Notes = []byte(hostile), hostile, hostile, []string{hostile}
	for _, section := range Sections {
		screen := &Screen{Section: section, Order: ByShare, Limit: 100}
		screen.Update(s, nil)
		screen.Update(Sample{}, errors.New(hostile))
		for _, size := range [][2]int{{1, 1}, {10, 5}, {40, 12}, {80, 24}, {250, 70}} {
			lines := shown(screen, size[0], size[1])
			if len(lines) != size[1] {
				t.Errorf("%s in %v: %d lines", section, size, len(lines))
			}
			for _, l := range lines {
				if twwidth.Width(l) > size[0] || strings.ContainsAny(l, "\x1b\r\n\x00\u202e\u009b\ufffd") {
					t.Errorf("%s in %v: %q", section, size, l)
				}
			}
		}
	}
}

func TestSmallTerminalShowsEverySection(t *testing.T) {
	screen := &Screen{Section: Overview, Order: ByTime, Limit: 100}
	screen.Update(sample(), nil)
	text := strings.Join(shown(screen, 80, 24), "\n")
	for _, want := range []string{"overloaded", "TIME/S", "Range (all keys)", "PREFIX", "slow", "28 MB", "q quit"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
}

func TestKeys(t *testing.T) {
	s := &Screen{Section: Overview, Order: ByShare, Window: 42 * time.Second}
	if s.Press("\x1b[Dmww\x1b[15~\x1bOQ\x1b[") || s.Section != SpaceSection || s.Order != ByMemory || s.Window != time.Minute {
		t.Errorf("got %+v", s)
	}
	s.Press("2\t ")
	s.Update(sample(), nil)
	if s.Section != PrefixSection || s.sample.Sources != nil {
		t.Errorf("while paused: %+v", s)
	}
	if !s.Press("q") || !s.Press("\x03") {
		t.Error("it does not quit")
	}
}
