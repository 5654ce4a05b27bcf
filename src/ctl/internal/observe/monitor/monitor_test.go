package monitor

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestRoundsAreSharedAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := newMonitor(cancel)
		defer m.Close()
		var rounds atomic.Int32
		m.running.Go(func() { m.poll(ctx, func() State { rounds.Add(1); return State{} }) })
		m.running.Go(func() { m.scrape(ctx, &scraper{}) })
		time.Sleep(time.Hour) // the clock is simulated
		var callers sync.WaitGroup
		for range 5 {
			callers.Go(func() {
				var s State
				for range 400 {
					s, _ = m.Next(ctx, s.Time)
				}
				if n := len(s.Charts[0].Series[0].Points); n != int(Window/scrapeInterval) {
					t.Errorf("%d points", n)
				}
			})
		}
		callers.Wait()
		if n := rounds.Load(); n != 400 {
			t.Errorf("%d rounds, want 400", n)
		}
		time.Sleep(time.Hour)
		if n := rounds.Load(); n > 405 {
			t.Errorf("polling continued to round %d", n)
		}
		s, _ := m.Next(ctx, time.Time{})
		if time.Since(s.Time) > 0 || len(s.Charts[0].Series[0].Points) > 1 {
			t.Errorf("stale state from %v", s.Time)
		}
		short, stop := context.WithTimeout(ctx, time.Millisecond)
		defer stop()
		if _, err := m.Next(short, s.Time); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v", err)
		}
	})
}

func TestBadEndpointIsAVerdict(t *testing.T) {
	m := New(client.Config{Endpoints: []string{"http://"}}, time.Second, nil)
	defer m.Close()
	if s, err := m.Next(t.Context(), time.Time{}); err != nil || s.Report.Verdict != diagnosis.Unavailable || len(s.Charts) != 4 {
		t.Errorf("got %+v, %v", s, err)
	}
}
