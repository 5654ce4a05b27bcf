package budget

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/server/internal/limits/memlimit"
)

const mib = 1 << 20

// testCall counts its resets.
type testCall struct {
	Hold
	resets atomic.Int32
}

func (c *testCall) Reset() { c.resets.Add(1) }

func begin(t *testing.T, c *Client, kind Kind) *testCall {
	t.Helper()
	call := new(testCall)
	if err := c.Begin(&call.Hold, kind, call); err != nil {
		t.Fatal(err)
	}
	return call
}

// unread returns a call that has ended with a response which the transport still holds.
func unread(t *testing.T, c *Client, bytes int64) *testCall {
	t.Helper()
	call := begin(t, c, Unary)
	if err := call.Reserve(t.Context(), bytes); err != nil {
		t.Fatal(err)
	}
	call.Sending(bytes, progressBytes-1)
	call.End()
	return call
}

// reserving starts a reservation, and returns once it is granted or queued.
func reserving(t *testing.T, c *Client, bytes int64) (*testCall, chan error) {
	call, result := begin(t, c, Unary), make(chan error, 1)
	go func() { result <- call.Reserve(t.Context(), bytes) }()
	synctest.Wait()
	return call, result
}

func inBubble(t *testing.T, f func(*testing.T, *WithT, *Budget)) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Options{LimitBytes: 1024 * mib})
		go b.Run(t.Context())
		synctest.Wait()
		f(t, NewWithT(t), b)
	})
}

func TestResponseCountsUntilItIsSent(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		first := unread(t, b.NewClient(nil), 300*mib)
		_, second := reserving(t, b.NewClient(nil), 300*mib)
		w.Expect(second).NotTo(Receive())
		first.Sent(100 * mib)
		synctest.Wait()
		w.Expect(second).NotTo(Receive())
		first.Sent(100 * mib)
		synctest.Wait()
		w.Expect(second).To(Receive(BeNil()))
	})
}

func TestResponseThatCanNeverFit(t *testing.T) {
	resident := int64(0)
	b, w := New(Options{LimitBytes: 1024 * mib, Resident: func() int64 { return resident }}), NewWithT(t)
	call := begin(t, b.NewClient(nil), Unary)
	err := call.Reserve(t.Context(), 600*mib)
	w.Expect(status.Code(err)).To(Equal(codes.ResourceExhausted))
	w.Expect(err).To(MatchError(ContainSubstring("it needs at least 629 MB, and this member allows 483 MB; read in pages")))
	w.Expect(call.MaxBytes()).To(BeNumerically(">", 400*mib))

	resident = 2048 * mib
	b.sweep(time.Now())
	w.Expect(call.MaxBytes()).To(BeNumerically("<", 400*mib))
	w.Expect(call.Reserve(t.Context(), 200*mib)).To(Succeed(), "an index above the limit must not stop all reads")
}

// kubernetes#118601
func TestSmallCallsPassLargeOnesOfTheSameClient(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		c := b.NewClient(nil)
		unread(t, c, 400*mib)
		for range 15_000 { // more than small requests have memory for
			reserving(t, c, 400*mib)
		}
		small := begin(t, c, Unary)
		w.Expect(small.Admit(t.Context(), 100<<10)).To(Succeed())
		w.Expect(small.Extend(200 << 10)).To(BeTrue())
		w.Expect(small.Extend(200<<10)).To(BeFalse(), "no longer small")
		w.Expect(small.Reserve(t.Context(), 5*mib)).To(Succeed(), "a moderate read passes huge ones")
	})
}

func TestClientsTakeTurns(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		greedy := b.NewClient(nil)
		running := unread(t, greedy, 300*mib)
		next, _ := reserving(t, greedy, 300*mib)
		for range 20 {
			reserving(t, greedy, 300*mib)
		}
		_, polite := reserving(t, b.NewClient(nil), 301*mib)
		running.Release()
		synctest.Wait()
		w.Expect(polite).NotTo(Receive())
		next.End()
		synctest.Wait()
		w.Expect(polite).To(Receive(BeNil()))
	})
}

func TestCallsThatWaitForATurnHoldNoIdleMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		b.cpus = 1
		done, err := begin(t, b.NewClient(nil), Unary).Turn(t.Context())
		w.Expect(err).NotTo(HaveOccurred())
		tried, reserved, order := begin(t, b.NewClient(nil), Unary), begin(t, b.NewClient(nil), Unary), make(chan *testCall, 2)
		w.Expect(tried.Extend(200 << 10)).To(BeTrue())
		w.Expect(reserved.Reserve(t.Context(), 300*mib)).To(Succeed())
		for _, call := range []*testCall{tried, reserved} {
			go func() {
				done, _ := call.Turn(t.Context())
				order <- call
				done()
			}()
			synctest.Wait()
		}
		w.Expect(b.Stats().UsedBytes[SmallRequests]).To(BeEquivalentTo(kinds[Unary].bytes))
		done()
		w.Expect(<-order).To(BeIdenticalTo(reserved))
	})
}

func TestFloodOfSmallCallsSparesOtherClients(t *testing.T) {
	b, w := New(Options{LimitBytes: 128 * mib}), NewWithT(t)
	flood := func(c *Client) (calls int) {
		for ; c.Begin(new(Hold), Unary, nil) == nil; calls++ {
		}
		return calls
	}
	w.Expect(flood(b.NewClient(nil))).To(BeNumerically("~", 1474+1802, 2), "its share, and then the free memory")
	w.Expect(flood(b.NewClient(nil))).To(BeNumerically("~", 491+65, 1), "the last quarter of the share, and the reserve")
	w.Expect(flood(b.NewClient(nil))).To(Equal(4))
	w.Expect(b.Stats().Refused).To(BeEquivalentTo(3))
}

func TestLargeRequestsWaitAndTheQueueIsBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		c := b.NewClient(nil)
		var admitted, refused atomic.Int32
		for range 5000 {
			call := begin(t, c, Unary)
			go func() {
				if err := call.Admit(t.Context(), 1_400_000); err == nil {
					admitted.Add(1)
				} else if errors.Is(err, ErrBusy) {
					refused.Add(1)
					call.End()
				}
			}()
			synctest.Wait()
		}
		s := b.Stats()
		w.Expect(admitted.Load()).To(BeEquivalentTo(23))
		w.Expect(s.UsedBytes[QueuedRequests]).To(BeNumerically("~", 192*mib, mib))
		w.Expect(s.Waiting + int(refused.Load())).To(Equal(5000 - 23))
	})
}

func TestLargestRequestPassesOnTheSmallestMember(t *testing.T) {
	call := begin(t, New(Options{LimitBytes: 64 * mib, MaxRequestBytes: 10 * mib}).NewClient(nil), Unary)
	NewWithT(t).Expect(call.Admit(t.Context(), 10*mib)).To(Succeed())
}

func TestWaiterIsRefusedIfNothingWillMakeRoom(t *testing.T) {
	b := New(Options{LimitBytes: 1024 * mib})
	b.AddConnections(375 * mib / memlimit.ConnectionBytes)
	NewWithT(t).Expect(begin(t, b.NewClient(nil), Unary).Reserve(t.Context(), 400*mib)).To(MatchError(ErrBusy))
}

func TestStalledCallsAreReset(t *testing.T) {
	sleep := func(seconds int) { time.Sleep(time.Duration(seconds)*time.Second + time.Millisecond) }
	t.Run("soon if others wait, and then by closing the connection", func(t *testing.T) {
		inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
			conn, other := net.Pipe()
			stalled, reading := unread(t, b.NewClient(conn), 300*mib), unread(t, b.NewClient(nil), 100*mib)
			_, waiting := reserving(t, b.NewClient(nil), 300*mib)
			for second := 1; second <= 12; second++ {
				w.Expect(waiting).NotTo(Receive())
				sleep(1)
				reading.Sent(progressBytes / 2)
				w.Expect(stalled.resets.Load()).To(BeEquivalentTo(min(second/6, 1)), "after %d s", second)
			}
			w.Expect(waiting).To(Receive(BeNil()))
			w.Expect(reading.resets.Load()).To(BeZero())
			_, err := other.Read(make([]byte, 1))
			w.Expect(err).To(HaveOccurred())
		})
	})
	t.Run("never while memory is plentiful", func(t *testing.T) {
		inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
			c := b.NewClient(nil)
			response, request, watch := unread(t, c, 300*mib), begin(t, c, Unary), begin(t, c, Watch)
			w.Expect(request.Admit(t.Context(), mib)).To(Succeed())
			request.Block(In, 0)
			watch.Sending(4*mib, 0)
			sleep(3600)
			w.Expect([]int32{response.resets.Load(), request.resets.Load(), watch.resets.Load()}).To(HaveEach(BeZero()))
		})
	})
}

// Calls of all kinds are canceled and their connections closed at random. Large responses must never exceed their limit, every
// waiter must be served, and nothing may remain charged.
func TestRandomCalls(t *testing.T) {
	b := New(Options{LimitBytes: 64 * mib})
	var workers sync.WaitGroup
	for worker := range 16 {
		workers.Go(func() {
			r := rand.New(rand.NewPCG(uint64(worker), 1))
			for i, c := 0, b.NewClient(nil); i < 2000; i++ {
				call := new(testCall)
				if worker == 0 {
					b.sweep(time.Now())
				}
				if r.IntN(5) == 0 {
					c = b.NewClient(nil)
				}
				if c.Begin(&call.Hold, Kind(r.IntN(2)), call) != nil {
					continue
				}
				ctx, cancel := context.WithCancel(t.Context())
				if r.IntN(4) == 0 {
					workers.Go([]func(){cancel, c.Close}[r.IntN(2)])
				}
				randomCall(ctx, t, r, b, &call.Hold)
				cancel()
			}
		})
	}
	workers.Wait()
	b.sweep(time.Now())
	if s := b.Stats(); s.UsedBytes != [Uses]int64{} || s.Waiting != 0 || len(b.clients) != 0 || b.scans != 0 {
		t.Errorf("left over: %+v, %d clients, %d scans", s, len(b.Clients()), b.scans)
	}
}

func randomCall(ctx context.Context, t *testing.T, r *rand.Rand, b *Budget, h *Hold) {
	defer h.End()
	size := func() int64 { return r.Int64N(1 << r.IntN(25)) }
	if h.Arriving(size()/8) != nil || h.Admit(ctx, size()/8) != nil || r.IntN(8) == 0 && h.Park() != nil {
		return
	}
	bytes := size()
	if !h.Extend(bytes) {
		if h.Reserve(ctx, bytes) != nil {
			return
		}
		done, err := h.Turn(ctx)
		if err != nil {
			return
		}
		done()
		if !h.Extend(bytes) {
			return
		}
	}
	h.Sending(bytes, bytes)
	if used := b.Stats().UsedBytes[LargeResponses]; used > b.max[LargeResponses] {
		t.Errorf("%d bytes of large responses", used)
	}
	h.Sent(bytes / 2)
	h.End()
	h.Sent(bytes - bytes/2)
}
