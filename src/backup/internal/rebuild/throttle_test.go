package rebuild

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRate(t *testing.T) {
	for name, c := range map[string]struct {
		bytesPerSecond int64
		stall, want    time.Duration
	}{
		"no limit":      {0, 0, 0},
		"limit":         {1000, 0, 5 * time.Second},
		"after a stall": {1000, time.Hour, 5*time.Second - maxCredit},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := Throttle(t.Context(), c.bytesPerSecond)
			time.Sleep(c.stall)
			began := time.Now()
			for range 500 {
				if n, err := w.Write(make([]byte, 10)); n != 10 || err != nil {
					t.Fatalf("%s: wrote %d bytes: %v", name, n, err)
				}
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("%s: took %v, want %v", name, took, c.want)
			}
		})
	}
}

func TestContextEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := Throttle(ctx, 1).Write(make([]byte, 100)); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}
