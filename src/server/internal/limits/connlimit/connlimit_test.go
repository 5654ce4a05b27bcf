package connlimit

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/internal/limits/memlimit"
)

// socket is a connection from 10.0.0.host that exists only in memory.
type socket struct {
	net.Conn
	host   byte
	closed bool
}

func (s *socket) RemoteAddr() net.Addr        { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, s.host)} }
func (s *socket) Read(p []byte) (int, error)  { return len(p), nil }
func (s *socket) Write(p []byte) (int, error) { return len(p), nil }

func (s *socket) Close() error {
	s.closed = true
	return nil
}

type port struct {
	*Limiter
	busy []net.Addr
	logs *observer.ObservedLogs
}

func newPort(most int) *port {
	core, logs := observer.New(zap.WarnLevel)
	p := &port{logs: logs}
	memory := memlimit.NewGauge(memlimit.Limit{Bytes: 1 << 30})
	p.Limiter = New(Options{Max: most, Memory: memory, Busy: func() []net.Addr { return p.busy }, Logger: zap.New(core)})
	return p
}

// open connects, and lets a second pass. It returns nil if the connection is refused.
func (p *port) open(host byte, busy bool) *conn {
	c := p.admit(&socket{host: host})
	if c != nil && busy {
		p.busy = append(p.busy, c.RemoteAddr())
	}
	time.Sleep(time.Second)
	return c
}

func closed(c *conn) bool { return c.Conn.(*socket).closed }

func TestLeakedConnectionsGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		p := newPort(10)
		otherHost, watching, active, firstLeaked := p.open(2, false), p.open(1, true), p.open(1, false), p.open(1, false)
		for range 31 {
			w.Expect(p.open(1, false)).NotTo(BeNil())
			_, _ = active.Write(nil)
		}
		w.Expect(p.open(3, false)).NotTo(BeNil())
		w.Expect([]bool{closed(otherHost), closed(watching), closed(active), closed(firstLeaked)}).To(Equal([]bool{false, false, false, true}))
		w.Expect(firstLeaked.Close()).To(Succeed(), "its server closes it again")
		w.Expect(p.Stats()).To(Equal(Stats{Open: 10, Max: 10, ClosedIdle: 26}))
		w.Expect(p.logs.Len()).To(Equal(3))
		w.Expect(p.logs.All()[0].ContextMap()).To(HaveKeyWithValue("top-host", "10.0.0.1"))
	})
}

func TestLeakedStreamsDoNotLockOutOtherHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		p := newPort(10)
		idle := p.open(2, false)
		for range 20 {
			p.open(1, true)
		}
		w.Expect(closed(idle)).To(BeFalse())
		w.Expect(idle.Close()).To(Succeed())
		w.Expect(p.open(1, true)).NotTo(BeNil())
		for range 10 {
			p.open(3, true)
		}
		w.Expect(p.Stats()).To(Equal(Stats{Open: 10, Max: 10, ClosedBusy: 3, Refused: 18}))
		w.Expect(p.hosts).To(HaveLen(2))
	})
}

func TestFullMemoryLeavesSparePlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := NewWithT(t), newPort(100)
		p.o.Min, p.o.Spare = 3, 2
		p.o.Memory.Add(1 << 30)
		first := p.open(1, true)
		for i := range 20 {
			w.Expect(p.open(1, i < 10)).NotTo(BeNil())
		}
		w.Expect(closed(first)).To(BeFalse())
		w.Expect(p.Stats()).To(Equal(Stats{Open: 5, Max: 3, Refused: 7, ClosedIdle: 9}))
		w.Expect(p.logs.All()[0].ContextMap()["remedy"]).To(ContainSubstring("memory"))

		p.o.Memory.Add(-1 << 30)
		p.open(1, true)
		w.Expect(p.regular()).To(Equal(6))
		w.Expect(p.Stats().Max).To(Equal(100))
	})
}

func TestNewConnectionsAreNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(1)
		if first := p.admit(&socket{}); p.admit(&socket{}) != nil || closed(first) {
			t.Error("a connection was replaced before it could send a request")
		}
	})
}

func TestWorkingConnectionSurvivesAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(3)
		working := p.open(1, false)
		for range 1000 {
			_, _ = working.Write(nil)
		}
		for second := range 40 {
			if p.open(1, false); closed(working) != (second > 31) {
				t.Fatalf("closed after %d s: %v", second, closed(working))
			}
		}
	})
}

func TestOnlyLastingConnectionsReplaceBusyOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := NewWithT(t), newPort(10)
		p.o.Spare = 2
		for range 20 {
			p.open(1, true)
			w.Expect(p.open(2, false).Close()).To(Succeed())
		}
		w.Expect(p.Stats().ClosedBusy).To(BeZero())
		lasting := p.open(2, true)
		for range 20 {
			p.open(1, true)
		}
		w.Expect(closed(lasting)).To(BeFalse())
		w.Expect(p.Stats()).To(And(HaveField("Open", 12), HaveField("ClosedBusy", uint64(1))))
	})
}

func TestUnfinishedHeadersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := NewWithT(t), newPort(10)
		p.o.HeaderBytes = 300 << 20
		read := func(c *conn, bytes int) error {
			_, err := c.Read(make([]byte, bytes))
			return err
		}
		first, second, third, busy := p.open(1, false), p.open(1, false), p.open(1, false), p.open(1, true)
		w.Expect(read(first, 60_000)).To(Succeed())
		w.Expect(read(busy, 60_000)).To(Succeed())
		w.Expect(read(second, shortRequestBytes)).To(Succeed())
		w.Expect(read(second, 1)).To(MatchError(errNoMemory))
		_, _ = first.Write(nil)
		w.Expect(read(third, 60_000)).To(Succeed())
		w.Expect(third.Close()).To(Succeed())
		w.Expect(read(first, 60_000)).To(Succeed())
	})
}

func TestCallsInProgressKeepNoHeaderReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := NewWithT(t), newPort(2000)
		p.o.HeaderBytes = 1 << 20
		var conns []*conn
		for range p.o.Max {
			conns = append(conns, p.open(1, false))
		}
		for _, c := range conns { // all send a large put during one slow commit
			w.Expect(c.Read(make([]byte, 10<<10))).To(Equal(10 << 10))
			p.busy = append(p.busy, c.RemoteAddr())
			w.Expect(p.o.Memory.FreeBytes(memlimit.Full)).To(BeNumerically(">", 0))
		}
	})
}

func TestDistantHandshakeKeepsItsSparePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := NewWithT(t), newPort(1)
		p.o.Spare = 2
		p.open(1, true)
		distant := p.open(1, false)
		p.open(1, false)
		w.Expect(closed(distant)).To(BeFalse())
		p.open(1, false)
		w.Expect(closed(distant)).To(BeTrue(), "no spare place is left")
	})
}
