package client_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/client"
)

// These tests run in virtual time, so their bounds are exact and do not depend on the machine.

// avoidWithin is the promise of the manual.
const avoidWithin = 2 * time.Second

// inVirtualTime runs a test in a synctest bubble, on one CPU. The race detector of Go 1.26 can abort with "ThreadSanitizer: CHECK failed"
// if these tests run on several. The setting is global, so they must not be parallel.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, test)
}

// forEachFault runs a test for each way in which a member hangs, and for each kind of member.
func forEachFault(t *testing.T, test func(t *testing.T, c *virtualCluster, inject func(*virtualMember))) {
	for fault, inject := range map[string]func(*virtualMember){"paused": (*virtualMember).pause, "partitioned": (*virtualMember).partition} {
		for _, kind := range []memberKind{quoinMember, etcdMember} {
			t.Run(fmt.Sprint(fault, " ", kind), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) { test(t, newVirtualCluster(t, kind), inject) })
			})
		}
	}
}

// putFor sends a put at each interval, and returns when it sent those that failed.
func putFor(t *testing.T, c *client.Client, total, interval time.Duration) (failed []time.Duration) {
	begun, results := time.Now(), make(chan time.Duration, total/interval)
	for range cap(results) {
		go func() {
			sent := time.Since(begun)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if _, err := c.Put(ctx, "k", "v"); err == nil {
				sent = -1
			}
			results <- sent
		}()
		<-time.After(interval)
	}
	for range cap(results) {
		if sent := <-results; sent >= 0 {
			failed = append(failed, sent)
		}
	}
	return failed
}

func TestWritesAvoidAHungMember(t *testing.T) {
	forEachFault(t, func(t *testing.T, v *virtualCluster, inject func(*virtualMember)) {
		c := v.connect(client.Config{})
		// The victim fails at different points between two probes, and the client is busy or nearly idle.
		for i, interval := range []time.Duration{50 * time.Millisecond, 130 * time.Millisecond, 900 * time.Millisecond, 3 * time.Second} {
			victim := v.members[i%len(v.members)]
			putFor(t, c, 3*time.Second, interval)
			inject(victim)
			for _, sent := range putFor(t, c, 12*time.Second, interval) {
				if sent >= avoidWithin {
					t.Errorf("with a put every %v, one failed that was sent %v after the fault", interval, sent)
				}
			}
			victim.heal()
			before := victim.puts.Load()
			putFor(t, c, 8*time.Second, 200*time.Millisecond)
			if n := victim.puts.Load() - before; n < 8 {
				t.Errorf("the member got %d of 40 puts after it recovered", n)
			}
		}
	})
}

func TestIdleClientAvoidsAHungMember(t *testing.T) {
	forEachFault(t, func(t *testing.T, v *virtualCluster, inject func(*virtualMember)) {
		c := v.connect(client.Config{})
		putFor(t, c, time.Second, 100*time.Millisecond)
		for i := range 12 {
			victim := v.members[i%len(v.members)]
			inject(victim)
			<-time.After(avoidWithin)
			if failed := putFor(t, c, 6*time.Millisecond, time.Millisecond); len(failed) > 0 {
				t.Fatalf("%d of 6 puts failed", len(failed))
			}
			victim.heal()
			<-time.After(time.Minute)
		}
	})
}

func TestReadsInProgressLeaveAHungMember(t *testing.T) {
	forEachFault(t, func(t *testing.T, v *virtualCluster, inject func(*virtualMember)) {
		c := v.connect(client.Config{})
		putFor(t, c, 2*time.Second, 100*time.Millisecond)
		inject(v.members[0])
		ctx, cancel := context.WithTimeout(t.Context(), avoidWithin)
		defer cancel()
		results := make(chan error, 6)
		for range 3 {
			go func() {
				_, err := c.Get(ctx, "k")
				results <- err
			}()
		}
		synctest.Wait()
		for range 3 {
			go func() {
				_, err := c.KeepAliveOnce(ctx, 1)
				results <- err
			}()
		}
		for range cap(results) {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
	})
}

func TestWriteInProgressStaysWithItsMember(t *testing.T) {
	forEachFault(t, func(t *testing.T, v *virtualCluster, inject func(*virtualMember)) {
		c := v.connect(client.Config{})
		putFor(t, c, 2*time.Second, 100*time.Millisecond)
		before := v.puts()
		inject(v.members[0])
		time.AfterFunc(4*time.Second, v.members[0].heal)
		if failed := putFor(t, c, 3*time.Millisecond, time.Millisecond); len(failed) > 0 || v.puts() != before+3 {
			t.Errorf("3 puts were applied %d times, and %d failed", v.puts()-before, len(failed))
		}
	})
}

func TestWatchLeavesAHungMember(t *testing.T) {
	forEachFault(t, func(t *testing.T, v *virtualCluster, inject func(*virtualMember)) {
		c := v.connect(client.Config{Token: "expired"})
		events := c.Watch(client.WithRequireLeader(t.Context()), "k")
		for range 4 {
			<-time.After(10*time.Second + 170*time.Millisecond)
			victim := v.watched.Load()
			inject(victim)
			want := v.write()
			select {
			case r := <-events:
				if len(r.Events) != 1 || r.Events[0].Kv.ModRevision != want {
					t.Fatalf("got %v, %v, want revision %d", r.Events, r.Err(), want)
				}
			case <-time.After(avoidWithin):
				t.Fatal("the watch stayed on the member")
			}
			victim.heal()
		}
		if n := v.logs.FilterMessageSnippet("member is not responding").Len(); n != 4 {
			t.Errorf("%d warnings for 4 faults", n)
		}
	})
}

func TestKeepAliveLeavesAHungMember(t *testing.T) {
	forEachFault(t, func(t *testing.T, v *virtualCluster, inject func(*virtualMember)) {
		renewals, err := v.connect(client.Config{}).KeepAlive(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		<-renewals
		inject(v.renewed.Load())
		select {
		case <-renewals:
		case <-time.After(virtualTTL/3 + time.Second):
			t.Error("the next renewal was late")
		}
	})
}

// In none of these situations would a move help, so the watch must keep its stream.
func TestSlowMemberIsNotAbandoned(t *testing.T) {
	all := func(v *virtualCluster, f func(*virtualMember)) {
		for _, m := range v.members {
			f(m)
		}
	}
	for name, story := range map[string]func(v *virtualCluster, watched *virtualMember){
		"overloaded cluster": func(v *virtualCluster, _ *virtualMember) {
			for i, m := range v.members {
				m.delay.Store(int64(2*time.Second + time.Duration(i)*700*time.Millisecond))
			}
		},
		"election": func(v *virtualCluster, _ *virtualMember) {
			all(v, (*virtualMember).partition)
			for _, m := range v.members {
				<-time.After(100 * time.Millisecond)
				time.AfterFunc(3*time.Second, m.heal)
			}
		},
		"lost quorum": func(v *virtualCluster, _ *virtualMember) { all(v, (*virtualMember).partition) },
		"short pause": func(_ *virtualCluster, watched *virtualMember) {
			for range 10 {
				watched.pause()
				<-time.After(700 * time.Millisecond)
				watched.heal()
				<-time.After(330 * time.Millisecond)
			}
		},
		"large event on a slow link": func(v *virtualCluster, watched *virtualMember) {
			watched.bytesPerSecond.Store(50 << 10)
			v.valueBytes.Store(512 << 10)
			v.write()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				v := newVirtualCluster(t, quoinMember)
				v.connect(client.Config{}).Watch(t.Context(), "k")
				<-time.After(5 * time.Second)
				story(v, v.watched.Load())
				<-time.After(25 * time.Second)
				if n := v.watches.Load(); n != 1 || v.logs.Len() > 0 {
					t.Errorf("%d watch streams; logged %v", n, v.logs.All())
				}
			})
		})
	}
}

func TestDistantMemberIsUsed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		v := newVirtualCluster(t, quoinMember)
		distant := v.members[0]
		distant.latency.Store(int64(900 * time.Millisecond))
		c := v.connect(client.Config{})
		failed := putFor(t, c, 30*time.Second, 100*time.Millisecond)
		if n := distant.puts.Load(); len(failed) > 0 || n < 60 || v.logs.Len() > 0 {
			t.Errorf("it got %d of 300 puts, and %d failed; logged %v", n, len(failed), v.logs.All())
		}
	})
}

func TestSerializableReadsWorkWithoutAQuorum(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		v := newVirtualCluster(t, etcdMember)
		c := v.connect(client.Config{})
		putFor(t, c, time.Second, 100*time.Millisecond)
		for _, m := range v.members {
			m.partition()
		}
		for _, timeout := range []time.Duration{time.Second, time.Millisecond, time.Millisecond} { // only the first waits for probes
			<-time.After(time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			_, err := c.Get(ctx, "k", client.WithSerializable())
			cancel()
			if err != nil {
				t.Errorf("with a timeout of %v: %v", timeout, err)
			}
		}
	})
}

func TestNumberOfProbes(t *testing.T) {
	const minute = time.Minute
	every := func(interval time.Duration) func(*testing.T, *client.Client) {
		return func(t *testing.T, c *client.Client) { putFor(t, c, minute, interval) }
	}
	watch := func(t *testing.T, c *client.Client) {
		c.Watch(t.Context(), "k")
		<-time.After(minute)
	}
	for name, tc := range map[string]struct {
		cfg      client.Config
		use      func(*testing.T, *client.Client)
		min, max int64
	}{
		"one call":         {use: every(minute)},
		"one endpoint":     {cfg: client.Config{Endpoints: []string{"m0:1"}}, use: watch},
		"disabled":         {cfg: client.Config{DialKeepAliveTime: -1}, use: every(time.Second)},
		"a call every 5 s": {use: every(5 * time.Second), min: 11, max: 11},
		"a watch":          {use: watch, min: 75, max: 80},
		"busy":             {use: every(50 * time.Millisecond), min: 200, max: 240},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				v := newVirtualCluster(t, quoinMember)
				tc.use(t, v.connect(tc.cfg))
				if n := v.probes.Load(); n < tc.min || n > tc.max {
					t.Errorf("%d probes in a minute, want %d to %d", n, tc.min, tc.max)
				}
			})
		})
	}
}

func TestCanceledReadIsNotMistakenForAMove(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		v := newVirtualCluster(t, quoinMember)
		for _, m := range v.members {
			m.partition()
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(3*time.Second, cancel)
		if _, err := v.connect(client.Config{}).Get(ctx, "k"); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	})
}
