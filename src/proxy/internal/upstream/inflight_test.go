package upstream_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/proxy/internal/upstream"
)

// TestNoAnswerIsOlderThanItsQuestion has callers who come while a call is under way.
func TestNoAnswerIsOlderThanItsQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g upstream.Group[string, int64]
		var calls, now atomic.Int64
		ask := func(context.Context) (int64, error) {
			answer := now.Load() // the cluster has read the value, and the answer is on its way
			calls.Add(1)
			time.Sleep(10 * time.Millisecond)
			return answer, nil
		}
		for range 100 {
			for range 20 {
				go func() {
					acknowledged := now.Load()
					if got, err := g.Do(t.Context(), "k", ask); err != nil || got < acknowledged {
						t.Errorf("got %d, error %v, though %d was acknowledged before", got, err, acknowledged)
					}
				}()
			}
			time.Sleep(3 * time.Millisecond)
			now.Add(1)
		}
		time.Sleep(time.Second)
		if n := calls.Load(); n > 40 {
			t.Errorf("2000 questions in 300 ms were %d calls of 10 ms", n)
		}
	})
}

// TestACallThatHangsHoldsNobodyUp also has callers who leave.
func TestACallThatHangsHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g upstream.Group[string, string]
		hang := func(ctx context.Context) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		}
		first, leave := context.WithCancel(t.Context())
		go func() { _, _ = g.Do(first, "k", hang) }()
		synctest.Wait()

		second, leaveToo := context.WithTimeout(t.Context(), time.Second)
		defer leaveToo()
		if _, err := g.Do(second, "k", hang); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v", err)
		}
		synctest.Wait() // the shared call has ended, since nobody waits for it
		for range 2 {
			got, err := g.Do(t.Context(), "k", func(context.Context) (string, error) { return "answer", nil })
			if got != "answer" || err != nil {
				t.Errorf("got %q, error %v", got, err)
			}
		}
		leave()
		synctest.Wait()
		c := g.Start(t.Context(), "k", func(context.Context) (string, error) { return "later", nil })
		<-c.Done()
		if got, err := c.Result(); got != "later" || err != nil {
			t.Errorf("got %q, error %v", got, err)
		}
	})
}
