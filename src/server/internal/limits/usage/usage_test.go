package usage

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/api/usagepb"
)

// TestSketchKeepsItsBounds compares the sketch with exact counts. Each measure has its own heavy subjects.
func TestSketchKeepsItsBounds(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		zipf := rand.NewZipf(r, 1.01+r.Float64()/2, 1, 5000)
		var s sketch
		var total Cost
		exact := map[Subject]*Cost{}
		for i := range 20_000 {
			kind := r.IntN(4)
			cost := [...]Cost{{Requests: 1}, {SentBytes: float64(r.IntN(1e6))}, {Seconds: float64(r.IntN(9))}, {PeakMemoryBytes: r.Float64()}}[kind]
			subject := Subject{Key: fmt.Sprint(kind, zipf.Uint64(), i/15_000)} // the last quarter has new heavy subjects
			if exact[subject] == nil {
				exact[subject] = new(Cost)
			}
			exact[subject].add(cost)
			total.add(cost)
			if s.add(Row{Subject: subject, Cost: cost}); len(s.entries) > sketchRows || len(s.index) != len(s.entries) {
				t.Fatalf("seed %d: %d entries, %d indexed", seed, len(s.entries), len(s.index))
			}
		}
		for subject, cost := range exact {
			e := entry{missed: s.floor}
			if i, ok := s.index[subject]; ok {
				e = s.entries[i]
			}
			for m := range sums {
				got, want := e.Cost.measures()[m], cost.measures()[m]
				if got > want || want > got+e.missed[m] || e.missed[m] > total.measures()[m]/keptPerMeasure {
					t.Fatalf("seed %d, %v, measure %d: recorded %v and missed %v, exactly %v of %v", seed, subject, m, got, e.missed[m], want, total)
				}
			}
			if cost.PeakMemoryBytes == total.PeakMemoryBytes && e.Cost.PeakMemoryBytes != total.PeakMemoryBytes {
				t.Fatalf("seed %d: the highest peak is lost", seed)
			}
		}
	}
}

// observe does what the RPC layer does, and reports whether the request was recorded.
func observe(t *Tracker, address, key string, bytes int64) bool {
	weight := t.Sample(bytes, 0)
	if weight > 0 {
		t.Record(&Request{Client: Client{Address: address}, Method: "Put", Key: []byte(key), Cost: Cost{Requests: 1, ReceivedBytes: float64(bytes)}}, weight)
	}
	return weight > 0
}

func costOf(r Report, table Table, subject Subject) Cost {
	if i := slices.IndexFunc(r.Rows[table], func(row Row) bool { return row.Subject == subject }); i >= 0 {
		return r.Rows[table][i].Cost
	}
	return Cost{}
}

func host(address string) Subject { return Subject{Client: Client{Address: address}} }

func TestSamplingUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		tracker, recorded := New(), 0
		for tick := range 3000 { // 30 s with 20,000 small requests a second
			for i := range 200 {
				address, key := "flood", "/hot/key"
				if i%4 == 0 {
					address, key = fmt.Sprint(tick, i), fmt.Sprint("/cold/", tick, i)
				}
				if observe(tracker, address, key, 100) {
					recorded++
				}
			}
			if tick%100 == 0 {
				observe(tracker, "large", "/large/key", 10<<20)
			}
			time.Sleep(10 * time.Millisecond)
		}
		w.Expect(recorded).To(BeNumerically("<", 30*1000))
		r := tracker.Report(time.Minute, 3)
		w.Expect(r.Total.Requests).To(BeNumerically("~", 600_000, 60_000))
		w.Expect(costOf(r, Clients, host("flood")).Requests).To(BeNumerically("~", 450_000, 45_000))
		w.Expect(costOf(r, Keys, Subject{Key: "/hot/key"}).Requests).To(BeNumerically("~", 450_000, 45_000))
		w.Expect(costOf(r, Prefixes, Subject{Key: "/cold/"}).Requests).To(BeNumerically("~", 150_000, 20_000))
		w.Expect(costOf(r, Clients, host("large"))).To(Equal(Cost{Requests: 30, ReceivedBytes: 300 << 20}), "large requests are exact")
		w.Expect(len(r.Rows[Clients])).To(BeNumerically("<=", 6))

		time.Sleep(10 * time.Second)
		w.Expect(tracker.Sample(0, 0)).To(Equal(1.0), "an idle member records everything again")
	})
}

// TestWindowsMatchExactCounts sends requests at random times, with long pauses, over more than MaxWindow.
func TestWindowsMatchExactCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(1, 0))
		tracker := New()
		var sent []time.Time
		for range 3000 {
			time.Sleep(time.Duration(math.Pow(r.Float64(), 80)*float64(3*time.Minute)) + time.Duration(r.IntN(2e9)))
			if r.IntN(3) > 0 {
				observe(tracker, "a", "k", 0)
				sent = append(sent, time.Now())
			}
			window := time.Duration(math.Pow(r.Float64(), 3) * float64(MaxWindow))
			report := tracker.Report(window, 1)
			first, _ := slices.BinarySearchFunc(sent, time.Now().Add(-report.Window), time.Time.Compare)
			if got, want := costOf(report, Clients, host("a")).Requests, float64(len(sent)-first); got != want || report.Total.Requests != want {
				t.Fatalf("%v requests of %v in %v, want %v", got, report.Total.Requests, report.Window, want)
			}
			slack := shortSlot
			if window > longSlot {
				slack = longSlot
			}
			if report.Window < min(window, time.Since(tracker.started)) || report.Window > window+slack {
				t.Fatalf("the report for %v covers %v", window, report.Window)
			}
			if len(tracker.short) > 13 || len(tracker.long) > 16 {
				t.Fatalf("%d short and %d long slots", len(tracker.short), len(tracker.long))
			}
		}
	})
}

func TestPrefixes(t *testing.T) {
	for _, c := range []struct{ key, end, want string }{
		{"/registry/pods/default/web", "", "/registry/pods/"},
		{"/registry/cilium.io/ciliumnodes/a", "", "/registry/cilium.io/ciliumnodes/"},
		{"/sites/example.com/pages/a", "", "/sites/example.com/"},
		{"/registry/health", "", "/registry/"},
		{"session:42", "", "session:"},
		{"key-0042", "", "key-"},
		{"compact_rev_key", "", "compact_rev_key"},
		{"", "", ""},
		{"/registry/pods/default/web\x00", "/registry/pods0", "/registry/pods/"},
		{"/registry/pods/a/", "/registry/pods/a0", "/registry/pods/"},
		{"/registry/pods/a", "/registry0", "/registry/"},
		{"/registry/pods/a", "0", "/"},
		{"/registry/pods/a", "\x00", ""},
		{"\x00", "\x00", ""},
		{"foo", "fop", "foo"},
		{"a", "z", ""},
	} {
		if got := c.key[:prefixLength([]byte(c.key), []byte(c.end))]; got != c.want {
			t.Errorf("%q to %q: got %q, want %q", c.key, c.end, got, c.want)
		}
	}
}

func TestSpaceCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		var cache SpaceCache
		var scans atomic.Int64
		var failure error
		scan := func(context.Context) (*usagepb.SpaceResponse, error) {
			n := scans.Add(1)
			time.Sleep(time.Second)
			return &usagepb.SpaceResponse{Total: &usagepb.Space{Keys: n}}, failure
		}
		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		w.Expect(cache.Get(short, scan)).Error().To(MatchError(context.DeadlineExceeded))
		w.Expect(cache.Get(t.Context(), scan)).To(HaveField("Total.Keys", int64(1)), "it joins the running scan")
		time.Sleep(49 * time.Second)
		w.Expect(cache.Get(t.Context(), scan)).To(HaveField("AgeSeconds", 49.0))
		time.Sleep(time.Second)
		failure = errors.New("stopped")
		w.Expect(cache.Get(t.Context(), scan)).Error().To(MatchError(failure))
		failure = nil
		w.Expect(cache.Get(t.Context(), scan)).To(HaveField("Total.Keys", int64(3)), "an error is not cached")
	})
}
