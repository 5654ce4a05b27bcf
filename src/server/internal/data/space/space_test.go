package space

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

const defragTakes = 2 * time.Second

// cluster is members with simulated databases. It runs in a synctest bubble.
type cluster struct {
	members []*member // the ID of each is its index plus 1

	mu             sync.Mutex // guards the fields below, and those of the members
	alarms         []*pb.AlarmMember
	rewriting, max int // defragmentations at once
}

type member struct {
	*Manager
	c *cluster

	file, used, packed, history int64
	written                     int64
	askErr, defragErr           error
	defrags                     int
	roundTrip                   time.Duration // constant
}

func newCluster(t *testing.T, size int, prepare func(*member)) *cluster {
	c, stop := new(cluster), base.NewStopper()
	t.Cleanup(func() { stop.Stop(); stop.Wait() })
	for i := range size {
		id, m := uint64(i+1), &member{c: c, file: mib, used: mib}
		q := NewQuota(QuotaOptions{
			LimitBytes: testQuota, Stopper: stop, Database: func() Database { return m }, Alarmed: func() bool { return len(c.raised()) > 0 },
		})
		m.Manager = New(Deps{
			ID: id, Logger: zap.NewNop(), Stopper: stop, Store: fakeStore{m}, Quota: q, Ask: c.ask, Disarm: c.disarm,
			Leads: func() bool { return id == 1 }, Serving: func() bool { return c.failure(id) == nil },
			Others: func() (ids []uint64) {
				for other := range uint64(size) {
					if other+1 != id {
						ids = append(ids, other+1)
					}
				}
				return ids
			},
		}, Options{AutoDefrag: true, Timeout: 7 * time.Second})
		prepare(m)
		c.members = append(c.members, m)
	}
	for _, m := range c.members {
		if m.askErr == nil {
			stop.Go(m.Run)
		}
	}
	return c
}

func (c *cluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) failure(id uint64) (err error) {
	c.locked(func() { err = c.members[id-1].askErr })
	return err
}

func (c *cluster) ask(ctx context.Context, id uint64) (peerhttp.SpaceReport, error) {
	if err := c.failure(id); err != nil {
		return peerhttp.SpaceReport{}, err
	}
	if err := sleep.For(ctx, c.members[id-1].roundTrip+rand.N(5*time.Millisecond)); err != nil {
		return peerhttp.SpaceReport{}, err
	}
	defer time.Sleep(rand.N(5 * time.Millisecond))
	return c.members[id-1].Report(), nil
}

func (c *cluster) raise(id uint64, kind pb.AlarmType) {
	c.locked(func() { c.alarms = append(c.alarms, &pb.AlarmMember{MemberID: id, Alarm: kind}) })
}

func (c *cluster) disarm(_ context.Context, id uint64) (bool, error) {
	c.locked(func() {
		c.alarms = slices.DeleteFunc(c.alarms, func(a *pb.AlarmMember) bool { return a.MemberID == id && a.Alarm == pb.AlarmType_NOSPACE })
	})
	return true, nil
}

func (c *cluster) raised() (ids []uint64) {
	c.locked(func() {
		for _, a := range c.alarms {
			ids = append(ids, a.MemberID)
		}
	})
	return ids
}

func (c *cluster) defrags() (counts []int) {
	c.locked(func() {
		for _, m := range c.members {
			counts = append(counts, m.defrags)
		}
	})
	return counts
}

func (m *member) resize(fileMiB, usedMiB int64) {
	m.c.locked(func() { m.file, m.used = fileMiB*mib, usedMiB*mib })
}

func (m *member) SizeAhead() int64      { return m.Store.Usage().SizeBytes }
func (m *member) SizeInUseAhead() int64 { return m.Store.Usage().InUseBytes }

func (m *member) write(t *testing.T) error {
	return m.Quota.Await(t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{}})
}

type fakeStore struct{ m *member }

func (s fakeStore) Usage() (u store.Usage) {
	s.m.c.locked(func() {
		u = store.Usage{SizeBytes: s.m.file, InUseBytes: s.m.used, Revision: s.m.used, WrittenBytes: s.m.written}
	})
	return u
}

func (s fakeStore) Footprint(context.Context) (f mvcc.Footprint, _ error) {
	s.m.c.locked(func() {
		f = mvcc.Footprint{Bytes: s.m.used, HistoryBytes: s.m.history, Revision: s.m.used}
		if s.m.packed > 0 {
			f.Bytes = s.m.packed
		}
	})
	return f, nil
}

// Defragment removes the free pages, but never gains what packed promises.
func (s fakeStore) Defragment(context.Context) (err error) {
	m, c := s.m, s.m.c
	c.locked(func() { c.rewriting++; c.max = max(c.max, c.rewriting) })
	time.Sleep(defragTakes)
	c.locked(func() {
		c.rewriting--
		m.defrags++
		if err = m.defragErr; err == nil {
			m.file = m.used
		}
	})
	return err
}

func (s fakeStore) Alarms(kind pb.AlarmType) (list []*pb.AlarmMember) {
	s.m.c.locked(func() {
		list = slices.DeleteFunc(slices.Clone(s.m.c.alarms), func(a *pb.AlarmMember) bool { return kind != pb.AlarmType_NONE && a.Alarm != kind })
	})
	return list
}

func inBubble(t *testing.T, test func(*testing.T, Gomega)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, NewWithT(t)) })
}

var errDown = errors.New("connection refused")

func TestMembersTakeTurnsAndNoneStarves(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 6, func(m *member) { m.askErr = map[uint64]error{1: errDown, 2: peerhttp.ErrUnsupported}[m.ID] })
		for range 100 {
			for _, m := range c.members {
				m.resize(1100, 300)
			}
			time.Sleep(time.Second)
		}
		w.Expect(c.defrags()[2:]).To(HaveEach(BeNumerically(">=", 10)))
		c.locked(func() { w.Expect(c.max).To(Equal(1)) })
	})
}

func TestRoutineDefragmentationSettlesAndBacksOff(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 1, func(m *member) { m.resize(200, 50) })
		w.Consistently(c.defrags, "11s", "1s").Should(Equal([]int{0}))
		w.Eventually(c.defrags, "5s", "1s").Should(Equal([]int{1}))
		for range 100 { // the file keeps growing back
			c.members[0].resize(200, 50)
			time.Sleep(10 * time.Second)
		}
		w.Expect(c.defrags()[0]).To(BeNumerically("~", 6, 1))
	})
}

func TestRequestedDefragmentation(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 2, func(*member) {})
		first, second := c.members[0], c.members[1]
		first.resize(1100, 300)
		w.Eventually(first.Report, "5s").Should(HaveField("Defragmenting", true))
		time.Sleep(defragTakes / 2)
		second.resize(1100, 300)
		done := make(chan error)
		go func() { done <- first.Defragment() }()
		synctest.Wait()
		w.Expect(first.Defragment()).To(Succeed(), "both requests share one")
		w.Expect(<-done).To(Succeed(), "it waits for the automatic one")
		w.Expect(c.defrags()).To(Equal([]int{2, 0}))
		w.Eventually(c.defrags, "5s").Should(Equal([]int{2, 1}))
		c.locked(func() { w.Expect(c.max).To(Equal(1)) })
	})
}

// Requests pile up during a long run, since they outlast their clients' deadlines.
func TestWaitingDefragmentationsShareAFailure(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		full := errors.New("no space left on device")
		c := newCluster(t, 1, func(m *member) { m.defragErr = full })
		done := make(chan error, 10)
		for range cap(done) {
			go func() { done <- c.members[0].Defragment() }()
			synctest.Wait()
		}
		for range cap(done) {
			w.Expect(<-done).To(MatchError(full))
		}
		w.Expect(c.defrags()).To(Equal([]int{2}))
		c.locked(func() { c.members[0].defragErr = nil })
		w.Expect(c.members[0].Defragment()).To(Succeed())
	})
}

func TestFullDiskStopsTheFileButNotTheWrites(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 1, func(m *member) { m.resize(1010, 300); m.defragErr = errors.New("not enough free disk space") })
		m := c.members[0]
		time.Sleep(10 * time.Minute)
		w.Expect(c.defrags()[0]).To(BeNumerically("~", 7, 2))
		w.Expect(m.write(t)).To(Succeed())
		m.resize(1030, 300)
		w.Expect(m.write(t)).To(MatchError(apply.ErrNoSpace))
		c.locked(func() { m.defragErr = nil })
		w.Eventually(m.SizeAhead, "6m", "1s").Should(BeEquivalentTo(300 * mib))
		w.Expect(m.Quota.FileLimitBytes()).To(BeEquivalentTo(1250 * mib))
	})
}

func TestFutileDefragmentationIsNotRepeated(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 1, func(m *member) { m.resize(1000, 1000); m.packed = 500 * mib })
		w.Expect(c.members[0].write(t)).To(MatchError(apply.ErrNoSpace))
		w.Consistently(c.defrags, "25s", "1s").Should(Equal([]int{1}))
	})
}

func TestClientsGetTimeToCompact(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		m := newCluster(t, 1, func(m *member) { m.resize(1000, 1000); m.history = 700 * mib }).members[0]
		begun := time.Now()
		w.Expect(m.write(t)).To(MatchError(apply.ErrNoSpace))
		w.Expect(time.Since(begun)).To(BeNumerically("~", 3*time.Second, time.Second/10))
		time.AfterFunc(2*time.Second, func() { m.resize(1000, 300) })
		w.Expect(m.write(t)).To(Succeed())
	})
}

func TestAlarmClearsOnceAllHaveHadCapacity(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 3, func(*member) {})
		clearsAfter := func(d time.Duration) {
			t.Helper()
			w.Consistently(c.raised, d-time.Second, time.Second).Should(ContainElement(uint64(1)))
			w.Eventually(c.raised, "4s", "1s").Should(Equal([]uint64{3}))
		}
		c.raise(3, pb.AlarmType_CORRUPT)
		c.raise(1, pb.AlarmType_NOSPACE)
		c.raise(77, pb.AlarmType_NOSPACE) // a removed member
		for range 10 {
			c.members[1].resize(950, 950)
			time.Sleep(2 * time.Second)
			c.members[1].resize(800, 800)
			time.Sleep(8 * time.Second)
		}
		clearsAfter(2 * time.Second)

		time.Sleep(5 * time.Second)
		c.raise(1, pb.AlarmType_NOSPACE)
		clearsAfter(20 * time.Second) // it has returned

		time.Sleep(time.Hour)
		c.locked(func() { c.members[0].askErr = errDown })
		c.raise(1, pb.AlarmType_NOSPACE)
		clearsAfter(30 * time.Second)
	})
}

func TestLateReportsCount(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 3, func(m *member) { m.roundTrip = 4 * time.Second })
		c.members[1].resize(950, 950)
		c.raise(2, pb.AlarmType_NOSPACE)
		w.Consistently(c.raised, "1m", "1s").ShouldNot(BeEmpty())
		c.members[1].resize(800, 800)
		w.Eventually(c.raised, "20s", "1s").Should(BeEmpty())
	})
}

func TestAlarmOfEtcdStays(t *testing.T) {
	inBubble(t, func(t *testing.T, w Gomega) {
		c := newCluster(t, 2, func(m *member) { m.askErr = map[uint64]error{1: peerhttp.ErrUnsupported}[m.ID] })
		c.raise(1, pb.AlarmType_NOSPACE)
		c.raise(2, pb.AlarmType_NOSPACE)
		time.Sleep(10 * time.Minute)
		w.Expect(c.raised()).To(Equal([]uint64{1}))
	})
}

func TestSpaceThatWritesWillReuseIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		file, bytesPerSecond int64
		writesFor, wantAfter int // seconds
	}{
		"few writes":                  {testQuota / 2, 100, 1000, settleDelay},
		"the writes stop":             {testQuota / 2, mib, 100, 100},
		"near the quota":              {testQuota / 10 * 9, 10 * mib, 100, 100},
		"at the quota":                {testQuota, 10 * mib, 100, 0},
		"the space stays free anyway": {testQuota / 2, mib, 1000, reuseHorizon},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := newCluster(t, 1, func(m *member) { m.file = c.file })
				time.Sleep(time.Second / 2) // between two checks
				seconds := 0
				for ; cl.defrags()[0] == 0 && seconds < 1000; seconds++ {
					cl.locked(func() { cl.members[0].written = c.bytesPerSecond * int64(min(seconds, c.writesFor)) })
					time.Sleep(time.Second)
				}
				NewWithT(t).Expect(seconds).To(And(BeNumerically(">=", c.wantAfter), BeNumerically("<", c.wantAfter+3*settleDelay)))
			})
		})
	}
}
