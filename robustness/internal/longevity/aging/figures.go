package aging

import (
	"slices"
	"time"
)

// figure is a measurement that must not grow with age.
type figure struct {
	name, unit string
	// slack is growth that is too small to count, whatever its share.
	slack float64
	// warmUpSlack is added to it if the second quarter begins within warmUp.
	warmUpSlack float64
	// value returns 0 if the server does not report the figure.
	value func(Sample) float64
	// latency is set if the figure depends on the machine's load.
	latency bool
	// burst, if not 0, is the factor above which a few samples in a row are due to a background job, such as a scrub or a backup.
	burst float64
}

const mebibyte = 1 << 20

// warmUp is the window of quoin's usage statistics, which no flag shortens.
const warmUp = 15 * time.Minute

// figures are those of the permanent member, unless their name says otherwise.
var figures = slices.Concat(
	processFigures("", func(s Sample) Process { return s.Permanent }),
	[]figure{
		{name: "idle traffic", unit: "kB/s", slack: 3, burst: 10, value: idleTraffic},
		{name: "put latency", unit: "ms", latency: true, value: func(s Sample) float64 { return milliseconds(s.Put) }},
		{name: "get latency", unit: "ms", latency: true, value: func(s Sample) float64 { return milliseconds(s.Get) }},
		{name: "database in use", unit: "MiB", slack: 0.1, value: func(s Sample) float64 {
			return s.Permanent.Gauges["etcd_mvcc_db_total_size_in_use_in_bytes"] / mebibyte
		}},
	},
	processFigures("restarted member: ", func(s Sample) Process { return s.Restarted }),
	backupFigures(),
)

// backupFigures estimates the live heap, because quoin-backup has no profiles. The garbage collector's target is about twice what it
// last found, which may have been during a copy.
func backupFigures() []figure {
	all := processFigures("quoin-backup: ", func(s Sample) Process {
		s.Backup.HeapBytes = int(s.Backup.Gauges["go_memstats_next_gc_bytes"] / 2)
		return s.Backup
	})
	all[0].burst = 1.25
	return all
}

// reference shows the machine's load.
var reference = figure{name: "reference latency", unit: "ms", value: func(s Sample) float64 { return milliseconds(s.Reference) }}

func processFigures(prefix string, of func(Sample) Process) []figure {
	return []figure{
		{name: prefix + "live heap", unit: "MiB", slack: 1, warmUpSlack: 2, value: func(s Sample) float64 {
			return float64(of(s).HeapBytes) / mebibyte
		}},
		{name: prefix + "goroutines", slack: 3, value: func(s Sample) float64 { return of(s).Gauges["go_goroutines"] }},
		{name: prefix + "descriptors", slack: 3, value: func(s Sample) float64 { return of(s).Gauges["process_open_fds"] }},
		{name: prefix + "files", slack: 3, value: func(s Sample) float64 { return float64(of(s).Files) }},
		{name: prefix + "series", slack: 3, value: func(s Sample) float64 { return float64(of(s).Series) }},
	}
}

// idleTraffic is that of the quietest interval, because the others may contain a flush or a backup.
func idleTraffic(s Sample) float64 {
	if len(s.IdleBytes) == 0 {
		return 0
	}
	return slices.Min(s.IdleBytes) / 1000
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// values returns the figure of each sample. A burst repeats the value before it, unless it lasts longer than burstRounds.
func (f figure) values(samples []Sample) []float64 {
	const burstRounds = 4
	raw := valuesOf(samples, f.value)
	values := slices.Clone(raw)
	for i := 1; f.burst > 0 && i < len(raw); i++ {
		if lowest := slices.Min(raw[max(0, i-burstRounds):i]); raw[i] > f.burst*lowest {
			values[i] = max(values[i-1], lowest)
		}
	}
	return values
}

func valuesOf(samples []Sample, value func(Sample) float64) (values []float64) {
	for _, s := range samples {
		values = append(values, value(s))
	}
	return values
}
