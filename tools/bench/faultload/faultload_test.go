package faultload

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestCountsWhereItStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Requests 0 to 7 start before the measured time, and 8 to 21 in it.
		r, err := Run(t.Context(), 700*time.Millisecond, func(ctx context.Context, n int, _ bool) error {
			if n == 7 || n == 8 || n == 21 {
				<-ctx.Done()
			}
			return ctx.Err()
		}, func(string) error { return nil })
		text := context.DeadlineExceeded.Error()
		want := Result{Early: Period{8, 1, text, Timeout}, Measured: Period{14, 2, text, Timeout}}
		if err != nil || *r != want {
			t.Errorf("got %+v, %v; want %+v", r, err, want)
		}
	})
}

func TestEachStepCanFailTheRun(t *testing.T) {
	for _, at := range []time.Duration{warmup, warmup + grace, warmup + grace + measured} {
		synctest.Test(t, func(t *testing.T) {
			began, want := time.Now(), errors.New("no fault")
			_, err := Run(t.Context(), time.Second, func(context.Context, int, bool) error { return nil }, func(string) error {
				if time.Since(began) == at {
					return want
				}
				return nil
			})
			if err != want {
				t.Errorf("step at %v: got %v", at, err)
			}
		})
	}
}
