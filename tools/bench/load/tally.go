package load

import (
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// tally is what one connection has measured.
type tally struct {
	hist          *hdrhistogram.Histogram
	ops           int64
	errs          int64
	err           error         // first bad response
	last          time.Duration // end of the last measured response
	longestFailed time.Duration // of the bad responses in the measured window
}

// newHistogram holds 0.1 µs to 100 s with three digits.
func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(100, int64(100*time.Second), 3)
}

// record counts a response, which is bad if err is not nil.
func (t *tally) record(r *run, sent, now time.Duration, err error) {
	if err != nil {
		t.errs++
		if r.measured(now) {
			t.longestFailed = max(t.longestFailed, now-sent)
		}
		if t.err == nil {
			t.err = err
		}
	} else if r.measured(now) {
		t.ops++
		t.last = max(t.last, now)
		// Latencies beyond the histogram's range are bounded by ioTimeout, so recording does not fail.
		_ = t.hist.RecordValue(int64(now - sent))
	}
}
