package budget

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/limits/memlimit"
)

func TestNothingWaitsWhileMemoryIsPlentiful(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		b.SetLimit(32 << 30)
		c := b.NewClient(nil)
		for range 300 {
			w.Expect(begin(t, c, Unary).Admit(t.Context(), mib)).To(Succeed())
			w.Expect(begin(t, c, Unary).Extend(5 * mib)).To(BeTrue())
		}
		w.Expect(b.Stats().Counts).To(BeZero())
		w.Expect(begin(t, c, Unary).Extend(1024*mib)).To(BeFalse(), "this needs a reservation")
	})
}

func TestScansUseEveryCPUAndNoMore(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		b.cpus = 4
		running := make(chan func(), 20)
		for range cap(running) {
			go func() {
				if done, err := begin(t, b.NewClient(nil), Unary).Turn(t.Context()); err == nil {
					running <- done
				}
			}()
		}
		for range 10 {
			begin(t, b.NewClient(nil), Unary).End()
			b.sweep(time.Now())
			synctest.Wait()
			w.Expect(running).To(HaveLen(4))
			(<-running)()
		}
	})
}

func TestParkedCallsLeaveRoomForTheCallThatEndsThem(t *testing.T) {
	for _, bytes := range []int64{10, 100 << 10, mib} {
		inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
			c := b.NewClient(nil)
			for err := error(nil); err == nil; {
				call := begin(t, c, Unary)
				w.Expect(call.Admit(t.Context(), bytes)).To(Succeed())
				if err = call.Park(); err != nil {
					call.End()
				}
			}
			w.Expect(b.Stats().UsedBytes[Connections]).To(BeNumerically("<=", 820*mib))
			w.Expect(begin(t, c, Unary).Admit(t.Context(), bytes)).To(Succeed())
		})
	}
}

func TestCallsAreAdmittedUntilTheMemoryIsFull(t *testing.T) {
	for _, kind := range []Kind{Stream, Watch} {
		b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
		for greedy := b.NewClient(nil); greedy.Begin(new(Hold), kind, nil) == nil; {
		}
		w.Expect(b.total+processBytes).To(BeNumerically("~", 102*mib, mib), "estimates count twice")
		other := b.NewClient(nil)
		w.Expect(begin(t, other, Watch).Keep(1000)).To(BeTrue())
		w.Expect(begin(t, other, Unary).Reserve(t.Context(), 100*mib)).To(MatchError(ErrBusy))
		w.Expect(begin(t, other, Unary).Reserve(t.Context(), 10*mib)).To(Succeed())
	}
}

func TestIdleConnectionsStarveNoUse(t *testing.T) {
	b, w := New(Options{LimitBytes: 128 * mib, MaxRequestBytes: 10 * mib, Resident: func() int64 { return 100 * mib }}), NewWithT(t)
	b.sweep(time.Now())
	b.AddConnections(int(b.refuseAt/memlimit.ConnectionBytes) + 1)
	c := b.NewClient(nil)
	for _, bytes := range []int64{50 << 10, mib, 10 * mib} {
		watch, call := begin(t, c, Watch), begin(t, c, Unary)
		w.Expect(watch.queue(bytes, false)).To(BeTrue())
		w.Expect(call.Arriving(bytes)).To(Succeed())
		w.Expect(call.Decode(t.Context(), bytes, 0, nil)).To(Succeed())
		w.Expect(call.Reserve(t.Context(), bytes)).To(Succeed())
		watch.End()
		call.End()
	}
}

func TestArrivingRequestsAreBounded(t *testing.T) {
	b, w := New(Options{LimitBytes: 128 * mib}), NewWithT(t)
	c := b.NewClient(nil)
	for range 23 {
		w.Expect(begin(t, c, Unary).Arriving(mib)).To(Succeed())
	}
	w.Expect(begin(t, c, Unary).Arriving(2 * mib)).To(MatchError(ErrBusy))
	w.Expect(begin(t, c, Unary).Arriving(100)).To(Succeed())
}

func TestCallsThatShareABusyConnectionAreNotStalled(t *testing.T) {
	for _, c := range []struct {
		name      string
		direction Direction
		perSecond int
		seconds   int
		reset     bool
	}{
		{"it sends slowly", In, 200 << 10, 150, false},
		{"it only trickles", In, 1 << 10, 12, true},
		{"it only reads", Out, mib, 12, true},
		{"it sends for other calls only", In, mib, 800, true},
	} {
		inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
			client := b.NewClient(nil)
			for range 100 {
				go func() {
					if call := begin(t, client, Unary); call.Admit(t.Context(), mib) == nil {
						call.Block(In, mib)
					}
				}()
			}
			for range 2 * c.seconds {
				client.Moved(c.direction, c.perSecond/2)
				time.Sleep(time.Second / 2)
			}
			w.Expect(b.Stats().Reset > 0).To(Equal(c.reset), c.name)
		})
	}
}

func TestOtherTrafficDoesNotProtectUnreadResponsesForLong(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		c := b.NewClient(nil)
		for range 90 {
			unread(t, c, 5*mib)
		}
		reserving(t, b.NewClient(nil), 100*mib)
		for range 100 {
			c.Moved(Out, mib)
			time.Sleep(time.Second / 2)
		}
		w.Expect(b.Stats().Reset).To(BeEquivalentTo(90))
	})
}

func TestChangedLimitAppliesToWaiters(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		unread(t, b.NewClient(nil), 300*mib)
		call, waiting := reserving(t, b.NewClient(nil), 300*mib)
		b.SetLimit(2048 * mib)
		synctest.Wait()
		w.Expect(waiting).To(Receive(BeNil()))
		b.SetLimit(512 * mib)
		w.Expect(call.MaxBytes()).To(BeNumerically("<", 300*mib))
	})
}

func TestHalfBuiltResponsesLeaveRoomForSmallCalls(t *testing.T) {
	c := New(Options{LimitBytes: 1024 * mib}).NewClient(nil)
	for range 2000 {
		begin(t, c, Unary).Extend(250 << 10)
	}
	NewWithT(t).Expect(begin(t, c, Unary).Reserve(t.Context(), 10<<10)).To(Succeed())
}

// beginAll begins calls until one is refused, and returns them.
func beginAll(c *Client, kind Kind) (calls []*Hold) {
	for h := new(Hold); c.Begin(h, kind, nil) == nil; h = new(Hold) {
		calls = append(calls, h)
	}
	return calls
}

func TestSilentSocketsLimitLargeResponses(t *testing.T) {
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	call := begin(t, b.NewClient(nil), Unary)
	b.o.Gauge.AddSockets(2000)
	w.Expect(call.Reserve(t.Context(), 110*mib)).To(MatchError(ErrBusy))
	b.o.Gauge.AddSockets(-1500)
	w.Expect(call.Reserve(t.Context(), 110*mib)).To(Succeed())
}

func TestFloorsAreBoundedWhenTheMemoryIsFull(t *testing.T) {
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	b.o.Gauge.AddSockets(5000)
	b.AddConnections(5000)
	w.Expect(begin(t, b.NewClient(nil), Unary).Reserve(t.Context(), 25*mib)).To(MatchError(ErrBusy))
	beginAll(b.NewClient(nil), Unary)
	w.Expect(beginAll(b.NewClient(nil), Unary)).To(HaveLen(4), "one greedy client does not take the floor of another")
	for range 5000 {
		beginAll(b.NewClient(nil), Unary)
	}
	w.Expect(b.used[SmallRequests]).To(BeNumerically("<", 13*mib))
}

func TestLeasesAreRenewedWhenTheMemoryIsFull(t *testing.T) {
	b, w := New(Options{LimitBytes: 256 * mib}), NewWithT(t)
	c := b.NewClient(nil)
	b.o.Gauge.Add(256 * mib)
	w.Expect(beginAll(c, Watch)).To(BeEmpty())
	for range 200 {
		streams := beginAll(c, Stream)
		w.Expect(len(streams)).To(Equal(4))
		for _, h := range streams {
			h.End()
		}
	}
	for range 5000 {
		beginAll(b.NewClient(nil), Stream)
	}
	w.Expect(b.total).To(BeNumerically("<", 6*mib))
}

func TestSoftTargetQueuesResponsesButRefusesNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := memlimit.Limit{Bytes: 8192 * mib, SoftBytes: 256 * mib}
		c, w := New(Options{LimitBytes: limit.Bytes, Gauge: memlimit.NewGauge(limit)}).NewClient(nil), NewWithT(t)
		first, second := unread(t, c, 50*mib), unread(t, c, 50*mib)
		_, waiting := reserving(t, c, 500*mib)
		w.Expect(waiting).NotTo(Receive())
		first.Release()
		second.Release()
		w.Expect(<-waiting).To(Succeed())
	})
}

func TestSoftTargetNeitherWaitsForNorResetsASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := memlimit.Limit{Bytes: 8192 * mib, SoftBytes: 256 * mib}
		b, w := New(Options{LimitBytes: limit.Bytes, Gauge: memlimit.NewGauge(limit)}), NewWithT(t)
		go b.Run(t.Context())
		unread(t, b.NewClient(nil), 200*mib)
		begun := time.Now()
		for range 10 {
			unread(t, b.NewClient(nil), 10*mib).Release()
		}
		w.Expect(time.Since(begun)).To(BeNumerically("<=", 2*time.Second))
		time.Sleep(time.Minute)
		w.Expect(b.Stats().Reset).To(BeZero())

		unread(t, b.NewClient(nil), 100*mib)
		_, waiting := reserving(t, b.NewClient(nil), 100*mib)
		w.Expect(waiting).NotTo(Receive(), "the target still applies to the others")
	})
}
