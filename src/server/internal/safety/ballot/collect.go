package ballot

import (
	"context"
	"math"
	"time"
)

// Responses holds the value or the error of each member that has responded.
type Responses[V any] struct {
	Values map[uint64]V
	Errors map[uint64]error
}

// NoLimit is a patience that sets no deadline.
const NoLimit time.Duration = math.MaxInt64

// Collect asks members concurrently. It returns when all have responded, when ctx is done, or when its patience runs out: patience is
// called at the start and after each response, and the earliest deadline counts. A call of ask may outlast Collect.
func Collect[V any](
	ctx context.Context, members []uint64, ask func(context.Context, uint64) (V, error), patience func(Responses[V]) time.Duration,
) Responses[V] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type response struct {
		id    uint64
		value V
		err   error
	}
	responses := make(chan response, len(members))
	for _, id := range members {
		go func() {
			value, err := ask(ctx, id)
			responses <- response{id, value, err}
		}()
	}
	got := Responses[V]{map[uint64]V{}, map[uint64]error{}}
	for range members {
		if wait := patience(got); wait == 0 {
			break
		} else if wait != NoLimit {
			defer time.AfterFunc(wait, cancel).Stop()
		}
		select {
		case <-ctx.Done():
			return got
		case r := <-responses:
			if r.err != nil {
				got.Errors[r.id] = r.err
			} else {
				got.Values[r.id] = r.value
			}
		}
	}
	return got
}

// Within is a patience that does not depend on the responses.
func Within[V any](timeout time.Duration) func(Responses[V]) time.Duration {
	return func(Responses[V]) time.Duration { return timeout }
}
