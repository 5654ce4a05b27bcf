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
	// bursty is set if a background job, such as the scrub, can dominate a few samples in a row.
	bursty bool
}

const mebibyte = 1 << 20

// warmUp is the window of quoin's usage statistics, which no flag shortens.
const warmUp = 15 * time.Minute

// figures are those of the permanent member, unless their name says otherwise.
var figures = slices.Concat(
	processFigures("", func(s Sample) Process { return s.Permanent }),
	[]figure{
		{name: "idle traffic", unit: "kB/s", slack: 3, bursty: true, value: idleTraffic},
		{name: "put latency", unit: "ms", latency: true, value: func(s Sample) float64 { return milliseconds(s.Put) }},
		{name: "get latency", unit: "ms", latency: true, value: func(s Sample) float64 { return milliseconds(s.Get) }},
		{name: "database in use", unit: "MiB", slack: 0.1, value: func(s Sample) float64 {
			return s.Permanent.Gauges["etcd_mvcc_db_total_size_in_use_in_bytes"] / mebibyte
		}},
	},
	processFigures("restarted member: ", func(s Sample) Process { return s.Restarted }),
	processFigures("quoin-backup: ", func(s Sample) Process {
		// It has no profiles. The garbage collector's target is about twice the live heap.
		s.Backup.HeapBytes = int(s.Backup.Gauges["go_memstats_next_gc_bytes"] / 2)
		return s.Backup
	}),
)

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
	const burstFactor, burstRounds = 10, 4
	raw := valuesOf(samples, f.value)
	values := slices.Clone(raw)
	for i := 1; f.bursty && i < len(raw); i++ {
		if raw[i] > burstFactor*slices.Min(raw[max(0, i-burstRounds):i]) {
			values[i] = values[i-1]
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
