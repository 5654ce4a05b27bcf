package base

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

func TestScale(t *testing.T) {
	for election, want := range map[time.Duration]time.Duration{
		0: 2 * time.Second, time.Second / 2: 2 * time.Second, 1500 * time.Millisecond: 3 * time.Second, 50 * time.Second: 100 * time.Second,
	} {
		NewWithT(t).Expect(ScaleTimeout(2*time.Second, election)).To(Equal(want))
	}
}

func TestAfterLookup(t *testing.T) {
	for name, tt := range map[string]struct{ parent, lookup, want time.Duration }{
		"no lookup":      {time.Hour, 0, time.Second},
		"slow lookup":    {time.Hour, 3 * time.Second, 7 * time.Second},
		"endless lookup": {time.Hour, time.Minute, lookupTimeout},
		"parent expires": {2 * time.Second, 3 * time.Second, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, start := NewWithT(t), time.Now()
			parent, cancel := context.WithTimeout(t.Context(), tt.parent)
			defer cancel()
			ctx, cancel := AfterLookup(parent, time.Second)
			defer cancel()
			if trace := httptrace.ContextClientTrace(ctx); tt.lookup > 0 {
				trace.DNSStart(httptrace.DNSStartInfo{})
				time.AfterFunc(tt.lookup, func() { trace.DNSDone(httptrace.DNSDoneInfo{}) })
			}
			<-ctx.Done()
			deadline, _ := ctx.Deadline()
			w.Expect([]time.Duration{time.Since(start), deadline.Sub(start)}).To(HaveEach(tt.want), name)
			w.Expect(ctx.Err()).To(MatchError(context.DeadlineExceeded), name)
		})
	}
}

func TestDialerReportsItsLookup(t *testing.T) {
	ctx, cancel := AfterLookup(t.Context(), time.Hour)
	defer cancel()
	before, _ := ctx.Deadline()
	offline := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no name server") }
	_, err := (&net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: offline}}).DialContext(ctx, "tcp", "member.invalid:1")
	if after, _ := ctx.Deadline(); err == nil || !after.After(before) {
		t.Errorf("the deadline moved by %v, error %v", after.Sub(before), err)
	}
}
