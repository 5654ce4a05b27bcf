package monitor

import (
	"math"
	"slices"
	"strconv"

	"quoin.dev/ctl/internal/observe/probe"
)

// The metrics that quoin and etcd export with default flags. etcd has requestBuckets since 3.7.
const (
	handled        = "grpc_server_handled_total"
	requestBuckets = "etcd_server_request_duration_seconds_bucket"
	fsyncBuckets   = "etcd_disk_wal_fsync_duration_seconds_bucket"
	commitBuckets  = "etcd_disk_backend_commit_duration_seconds_bucket"
	watchEvents    = "etcd_debugging_mvcc_events_total"
)

// The counters that are derived from handled.
const (
	reads  = "reads"
	writes = "writes"
	failed = "failed"
)

// counter identifies a counter, or the cumulative bucket of a histogram with an upper bound in seconds.
type counter struct {
	name  string
	bound float64
}

// counters holds either totals or rates per second.
type counters map[counter]float64

// count sums the samples of one member over their labels.
func count(samples []probe.Sample) counters {
	c := counters{}
	for _, s := range samples {
		switch {
		case math.IsNaN(s.Value) || math.IsInf(s.Value, 0):
		case s.Name == handled:
			c.countRequests(s)
		case s.Name == watchEvents:
			c[counter{name: s.Name}] += s.Value
		case s.Name == requestBuckets && kind(s.Labels["type"]) == "":
		default:
			if bound, err := strconv.ParseFloat(s.Labels["le"], 64); err == nil && bound > 0 {
				c[counter{s.Name, bound}] += s.Value
			}
		}
	}
	return c
}

// kind returns reads or writes for a key-value request, and "" for any other. The gRPC metrics call every transaction Txn.
func kind(request string) string {
	switch request {
	case "Range", "RangeStream", "ReadonlyTxn":
		return reads
	case "Put", "DeleteRange", "Txn":
		return writes
	}
	return ""
}

func (c counters) countRequests(s probe.Sample) {
	for _, name := range []string{reads, writes, failed} {
		c[counter{name: name}] += 0 // no such request yet is a rate of zero, not missing data
	}
	name := kind(s.Labels["grpc_method"])
	if name == "" {
		return
	}
	c[counter{name: name}] += s.Value
	// The other codes, such as PermissionDenied, are mistakes of the client.
	switch s.Labels["grpc_code"] {
	case "Unknown", "DeadlineExceeded", "ResourceExhausted", "FailedPrecondition", "Internal", "Unavailable", "DataLoss":
		c[counter{name: failed}] += s.Value
	}
}

// ratesSince returns the increase per second, or nil if the counters were reset.
func (c counters) ratesSince(before counters, seconds float64) counters {
	for key, value := range before {
		if c[key] < value {
			return nil
		}
	}
	rates := counters{}
	for key, value := range c {
		rates[key] = (value - before[key]) / seconds
	}
	return rates
}

func (c counters) value(name string) float64 {
	if value, found := c[counter{name: name}]; found {
		return value
	}
	return math.NaN()
}

// quantileMS interpolates a quantile within its bucket, up to the highest finite bound. It returns NaN without observations.
func (c counters) quantileMS(name string, q float64) float64 {
	rank := q * c[counter{name, math.Inf(1)}]
	if rank == 0 {
		return math.NaN()
	}
	var bounds []float64
	for key := range c {
		if key.name == name && !math.IsInf(key.bound, 1) {
			bounds = append(bounds, key.bound)
		}
	}
	slices.Sort(bounds)
	var lower, below float64
	for _, upper := range bounds {
		upTo := c[counter{name, upper}]
		if upTo >= rank {
			return 1000 * (lower + (upper-lower)*(rank-below)/(upTo-below))
		}
		lower, below = upper, upTo
	}
	return 1000 * lower
}
