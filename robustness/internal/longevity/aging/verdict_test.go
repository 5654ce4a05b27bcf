package aging

import (
	"encoding/xml"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// record returns a flat run, after alter has changed each sample.
func record(alter func(s *Sample, round int)) Record {
	r := Record{Start: Start{Server: "quoin <1>"}, End: &End{}}
	for round := range 2 * MinSamples {
		process := func() Process {
			return Process{HeapBytes: 20 * mebibyte, Files: 20, Series: 2000, Gauges: Metrics{"go_goroutines": 100, "process_open_fds": 50}}
		}
		s := Sample{
			Elapsed: time.Duration(round) * 2 * time.Minute, Revision: 1<<32 + 1, Totals: Totals{Repairs: 1},
			Permanent: process(), Restarted: process(), Backup: process(), IdleBytes: []float64{1e4, 1e6}, Put: 100, Get: 100, Reference: 100,
		}
		alter(&s, round)
		r.Samples = append(r.Samples, s)
	}
	return r
}

func failed(v Verdict) (names []string) {
	for _, c := range v {
		if c.Status == Failed {
			names = append(names, c.Name)
		}
	}
	return names
}

func TestGrowthFailsItsFigure(t *testing.T) {
	for name, leak := range map[string]func(*Sample, int){
		"live heap":               func(s *Sample, n int) { s.Permanent.HeapBytes += n * mebibyte / 8 },
		"goroutines":              func(s *Sample, n int) { s.Permanent.Gauges["go_goroutines"] += float64(n) },
		"descriptors":             func(s *Sample, n int) { s.Permanent.Gauges["process_open_fds"] += float64(n / 2) },
		"files":                   func(s *Sample, n int) { s.Permanent.Files += n / 4 },
		"series":                  func(s *Sample, n int) { s.Permanent.Series += n / 25 * 300 },
		"idle traffic":            func(s *Sample, n int) { s.IdleBytes[0] += float64(200 * n) },
		"put latency":             func(s *Sample, n int) { s.Put += time.Duration(n) },
		"get latency":             func(s *Sample, n int) { s.Get += time.Duration(n * n) },
		"restarted member: files": func(s *Sample, n int) { s.Restarted.Files += n },
		"quoin-backup: live heap": func(s *Sample, n int) { s.Backup.Gauges["go_memstats_next_gc_bytes"] = float64(n * mebibyte) },
	} {
		NewWithT(t).Expect(failed(Evaluate(t.Context(), record(leak), Criteria{}))).To(ConsistOf(name))
	}
}

func TestABurstThatLastsIsGrowth(t *testing.T) {
	r := record(func(s *Sample, n int) { s.IdleBytes[0] += float64(n / 25 * 1e6) })
	NewWithT(t).Expect(failed(Evaluate(t.Context(), r, Criteria{}))).To(ConsistOf("idle traffic"))
}

func TestWhatIsNotGrowth(t *testing.T) {
	for name, alter := range map[string]func(*Sample, int){
		"warm-up":          func(s *Sample, n int) { s.Permanent.Files += 100 * min(n, 10) },
		"sawtooth":         func(s *Sample, n int) { s.Permanent.Files += 10 * (n % 3) },
		"longer scrubs":    func(s *Sample, n int) { s.IdleBytes[0] += float64(n / 25 * (n % 3) * 1e6) },
		"a short run":      func(s *Sample, n int) { s.Elapsed /= 2; s.Permanent.HeapBytes += n * mebibyte / 8 },
		"backups":          func(s *Sample, n int) { s.Backup.Gauges["go_memstats_next_gc_bytes"] = float64(9e6 + n/36*9e6) },
		"outlier":          func(s *Sample, n int) { s.Permanent.Files += n / 39 * 1000 },
		"nine percent":     func(s *Sample, n int) { s.Permanent.Series += n / 25 * 180 },
		"a busier machine": func(s *Sample, n int) { s.Put, s.Reference = s.Put+time.Duration(n), s.Reference+time.Duration(n) },
	} {
		NewWithT(t).Expect(Evaluate(t.Context(), record(alter), Criteria{}).Status()).To(Equal(Passed), name)
	}
	slow := record(func(s *Sample, n int) { s.Put += time.Duration(n) })
	NewWithT(t).Expect(Evaluate(t.Context(), slow, Criteria{IgnoreLatency: true}).Of("put latency").Status).To(Equal(Skipped))
}

func TestNoiseDoesNotHideGrowthInALongRun(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for run := range 200 {
		values, slope := make([]float64, 400), float64(run%2)/8
		for i := range values {
			values[i] = 100 + slope*float64(i) + 15*random.NormFloat64()
		}
		NewWithT(t).Expect(trendOf(values).grows(0)).To(Equal(slope > 0), "run %d", run)
	}
}

func TestStatusOfARun(t *testing.T) {
	const held = `quoin_memory_used_bytes{use="watch_events"}`
	for name, c := range map[string]struct {
		alter func(*Record)
		want  Status
	}{
		"wrong result":   {func(r *Record) { r.Failures, r.End = []Failure{{}}, nil }, Failed},
		"interrupted":    {func(r *Record) { r.End = nil }, Inconclusive},
		"too slow":       {func(r *Record) { r.Samples = r.Samples[:MinSamples-1] }, Inconclusive},
		"no repair":      {func(r *Record) { r.Samples[len(r.Samples)-1].Totals.Repairs = 0 }, Inconclusive},
		"low revision":   {func(r *Record) { r.Samples[len(r.Samples)-1].Revision = 5 }, Inconclusive},
		"not released":   {func(r *Record) { r.End.Idle = Metrics{held: 1} }, Failed},
		"released twice": {func(r *Record) { r.End.Idle = Metrics{held: -1} }, Failed},
		"more data":      {func(r *Record) { r.End.Idle = Metrics{`quoin_memory_used_bytes{use="data"}`: 1} }, Passed},
	} {
		r := record(func(*Sample, int) {})
		c.alter(&r)
		NewWithT(t).Expect(Evaluate(t.Context(), r, Criteria{}).Status()).To(Equal(c.want), name)
	}
}

func TestReport(t *testing.T) {
	w, dir := NewWithT(t), t.TempDir()
	r := record(func(s *Sample, n int) { s.Permanent.Files += n / 25 * 20 })
	w.Expect(WriteReport(dir, r, Evaluate(t.Context(), r, Criteria{}))).To(Succeed())
	w.Expect(os.ReadFile(filepath.Join(dir, PageFile))).To(And(ContainSubstring("+100.0% grows"), Not(MatchRegexp("NaN|<1>"))))
	var svg struct {
		Lines []struct{} `xml:"g>polyline"`
	}
	text, err := os.ReadFile(filepath.Join(dir, PlotFile))
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(xml.Unmarshal(text, &svg)).To(Succeed())
	w.Expect(svg.Lines).To(HaveLen(len(figures) + 1))
}

func TestReadWhileALineIsWritten(t *testing.T) {
	w, dir := NewWithT(t), t.TempDir()
	w.Expect(os.WriteFile(filepath.Join(dir, RecordFile), []byte(`{"Sample":{"Revision":7}}`+"\n"+`{"Sam`), 0o600)).To(Succeed())
	w.Expect(Read(dir)).To(Equal(Record{Samples: []Sample{{Revision: 7}}}))
}

func TestParseMetrics(t *testing.T) {
	series, gauges := ParseMetrics("# HELP a Up to 5\n# TYPE a gauge\na{l=\"x y\"} 1\na{l=\"z\"} 2e+01\n# TYPE b counter\nb 3\nc NaN\n")
	NewWithT(t).Expect(series).To(Equal(Metrics{`a{l="x y"}`: 1, `a{l="z"}`: 20, "b": 3}))
	NewWithT(t).Expect(gauges).To(Equal(Metrics{"a": 21}))
}
