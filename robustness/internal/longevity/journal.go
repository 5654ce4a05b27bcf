package longevity

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/internal/longevity/aging"
)

// maxFailures bounds the failures that are recorded.
const maxFailures = 100

// journal writes the record as the run goes, and prints its progress.
type journal struct {
	began time.Time

	mu       sync.Mutex // guards the fields below, and keeps lines whole
	record   *json.Encoder
	progress io.Writer
	totals   aging.Totals
	failures int
	err      error
}

func (j *journal) elapsed() time.Duration { return time.Since(j.began).Round(time.Second) }

// count increments a field of j.totals.
func (j *journal) count(total *int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	*total++
}

// report records an error as a failure, unless it is nil or ctx is done.
func (j *journal) report(ctx context.Context, what string, err error) {
	if err != nil && ctx.Err() == nil {
		j.write(aging.Entry{Failure: &aging.Failure{Elapsed: j.elapsed(), Text: fmt.Sprintf("%s: %.4000v", what, err)}})
	}
}

// write appends an entry to the record. It adds the totals to a sample.
func (j *journal) write(e aging.Entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case e.Failure != nil && j.failures == maxFailures:
		return
	case e.Failure != nil:
		j.failures++
		fmt.Fprintf(j.progress, "%8v  FAILED: %s\n", e.Failure.Elapsed, e.Failure.Text)
	case e.Sample != nil:
		e.Sample.Totals = j.totals
		fmt.Fprintf(j.progress, "%8v  %v\n", e.Sample.Elapsed, j.totals)
	}
	j.err = cmp.Or(j.err, j.record.Encode(e))
}

func (j *journal) writeError() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}
