package compare

import (
	"context"
	"math"
	"time"
)

// responses holds the value or the error of each member that has responded.
type responses[V any] struct {
	values map[uint64]V
	errors map[uint64]error
}

// noLimit is a patience that sets no deadline.
const noLimit time.Duration = math.MaxInt64

// collect asks members concurrently. It returns when all have responded, when ctx is done, or when its patience runs out: patience is
// called at the start and after each response, and the earliest deadline counts. A call of ask may outlast collect.
func collect[V any](
	ctx context.Context, members []uint64, ask func(context.Context, uint64) (V, error), patience func(responses[V]) time.Duration,
) responses[V] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type response struct {
		id    uint64
		value V
		err   error
	}
	arrived := make(chan response, len(members))
	for _, id := range members {
		go func() {
			value, err := ask(ctx, id)
			arrived <- response{id, value, err}
		}()
	}
	got := responses[V]{map[uint64]V{}, map[uint64]error{}}
	for range members {
		if wait := patience(got); wait == 0 {
			break
		} else if wait != noLimit {
			defer time.AfterFunc(wait, cancel).Stop()
		}
		select {
		case <-ctx.Done():
			return got
		case r := <-arrived:
			if r.err != nil {
				got.errors[r.id] = r.err
			} else {
				got.values[r.id] = r.value
			}
		}
	}
	return got
}

// within is a patience that does not depend on the responses.
func within[V any](timeout time.Duration) func(responses[V]) time.Duration {
	return func(responses[V]) time.Duration { return timeout }
}
