package budget

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/limits/memlimit"
)

func newProxy(b *Budget) *Client {
	c := b.NewClient(nil)
	c.MarkProxy()
	return c
}

func TestWaitingRequestsAreReadUntilTheBufferIsFull(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		c, results := newProxy(b), make(chan error, 1000)
		ahead := begin(t, c, Unary)
		w.Expect(ahead.Admit(t.Context(), b.max[LargeRequests]/requestCopies)).To(Succeed())
		var read atomic.Int64
		for range cap(results) {
			call := begin(t, c, Unary)
			go func() {
				defer call.End()
				results <- call.Receive(t.Context(), mib, func() error { read.Add(1); return nil })
			}()
		}
		synctest.Wait()
		w.Expect(results).To(BeEmpty())
		w.Expect(read.Load()).To(Equal(b.max[BufferedRequests] / mib))

		ahead.End()
		for range cap(results) {
			w.Expect(<-results).To(Succeed())
		}
		w.Expect(read.Load()).To(BeEquivalentTo(cap(results)))
		w.Expect(b.Stats().UsedBytes[BufferedRequests]).To(BeZero())
	})
}

func TestBufferLeavesTheMemoryThatDrainsIt(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		b.AddConnections(int((b.waitAt - b.max[LargeRequests] - 20*mib) / memlimit.ConnectionBytes))
		c, arrived := newProxy(b), make(chan error)
		for range 200 {
			call := begin(t, c, Unary)
			go func() { _ = call.Receive(t.Context(), mib, func() error { return <-arrived }) }()
		}
		synctest.Wait()
		close(arrived)
		synctest.Wait()
		w.Expect(b.Stats().UsedBytes[LargeRequests]).To(BeNumerically(">", b.max[LargeRequests]*3/4))
	})
}

func TestBufferIsReturnedWhenARequestFails(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		c := newProxy(b)
		w.Expect(begin(t, c, Unary).Admit(t.Context(), b.max[LargeRequests]/requestCopies)).To(Succeed())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, read := range []func() error{
			func() error { return io.ErrUnexpectedEOF },
			func() error { return nil }, // times out in the queue
			func() error { c.Close(); return nil },
		} {
			w.Expect(begin(t, c, Stream).Receive(ctx, mib, read)).NotTo(Succeed())
			w.Expect(b.Stats().UsedBytes[BufferedRequests]).To(BeZero())
		}
	})
}

func TestStalledSenderIsResetOnlyIfOthersNeedTheBuffer(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		stalled := begin(t, newProxy(b), Unary)
		go func() {
			_ = stalled.Receive(t.Context(), b.max[BufferedRequests], func() error {
				stalled.Block(In, 0)
				<-t.Context().Done()
				return t.Context().Err()
			})
		}()
		time.Sleep(time.Minute + sweepInterval/2)
		w.Expect(stalled.resets.Load()).To(BeZero())

		w.Expect(begin(t, newProxy(b), Unary).Receive(t.Context(), mib, func() error { return nil })).To(Succeed())
		time.Sleep(sweepInterval)
		w.Expect(stalled.resets.Load()).To(BeEquivalentTo(1))
	})
}

func TestRequestIsChargedForWhatItDecodesTo(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		decode := func(expansionBytes int64) (*testCall, chan error) {
			call, result := begin(t, b.NewClient(nil), Unary), make(chan error, 1)
			go func() { result <- call.Decode(t.Context(), mib, expansionBytes, func() int64 { return mib }) }()
			synctest.Wait()
			return call, result
		}
		first, result := decode(100 * mib)
		w.Expect(result).To(Receive(BeNil()))
		_, result = decode(100 * mib)
		w.Expect(result).NotTo(Receive())
		w.Expect(b.Stats().UsedBytes[QueuedRequests]).To(BeNumerically("~", mib, 64<<10))
		first.End()
		synctest.Wait()
		w.Expect(result).To(Receive(BeNil()))

		_, result = decode(120 * mib)
		w.Expect(result).To(Receive(MatchError(ContainSubstring("the request exceeds the memory limit"))))
	})
}

func TestRequestsThatWaitAgainAreNotAllReadFirst(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		const requests = 1000
		var read, mostRead atomic.Int64
		results := make(chan error, requests)
		for range requests {
			call := begin(t, b.NewClient(nil), Unary)
			go func() {
				defer call.End()
				err := call.Admit(t.Context(), mib)
				mostRead.Store(max(mostRead.Load(), read.Add(1)))
				time.Sleep(time.Millisecond)
				err = errors.Join(err, call.Decode(t.Context(), mib, mib/2, func() int64 { return mib }))
				time.Sleep(time.Millisecond)
				read.Add(-1)
				results <- err
			}()
		}
		for range requests {
			w.Expect(<-results).To(Succeed())
		}
		w.Expect(mostRead.Load()).To(BeNumerically("<", requests/10))
	})
}

func TestHugeTransactionWaitsForMemoryThatOthersHold(t *testing.T) {
	inBubble(t, func(t *testing.T, w *WithT, b *Budget) {
		response, result := unread(t, b.NewClient(nil), 450*mib), make(chan error, 1)
		go func() { result <- begin(t, b.NewClient(nil), Unary).Decode(t.Context(), mib, 100*mib, nil) }()
		synctest.Wait()
		w.Expect(result).NotTo(Receive())
		response.Release()
		w.Expect(<-result).To(Succeed())
	})
}
