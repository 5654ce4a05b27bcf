package redirect

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base"
	"quoin.dev/server/internal/base/health"
)

// situation is the state of a fake member. The zero value is a healthy one.
type situation struct {
	leaderless            bool
	roundTrip, applyDelay time.Duration
	slowPeers             bool
	stalled, alone        bool
	elections             uint64
}

type fakeMember struct {
	*Monitor
	mu        sync.Mutex // guards the rest
	situation situation
	since     time.Time
	changed   chan struct{}
	responses uint64
}

// newFake returns a member whose Monitor does not run yet.
func newFake(t *testing.T) *fakeMember {
	f := &fakeMember{changed: make(chan struct{})}
	f.Monitor = NewMonitor(Deps{
		Config: config.Default(), Logger: zap.NewNop(), Stopper: base.NewStopper(), Health: health.New(zap.NewNop()), Node: f, Reads: f,
		Leaderless: f.leaderless, PeerKeepsUp: func(time.Time) bool { return !f.get().slowPeers },
		Others: func() []uint64 { return map[bool][]uint64{false: {2, 3}}[f.get().alone] },
	})
	f.Health.SetCompared()
	t.Cleanup(func() {
		f.Stopper.Stop()
		f.Stopper.Wait()
	})
	return f
}

func startFake(t *testing.T) *fakeMember {
	f := newFake(t)
	f.Stopper.Go(f.Run)
	time.Sleep(3050 * time.Millisecond)
	return f
}

func (f *fakeMember) set(s situation) {
	f.Health.Set(health.DiskStalled, map[bool]error{true: health.ErrDiskStalled}[s.stalled])
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.changed)
	f.situation, f.since, f.changed = s, time.Now(), make(chan struct{})
}

func (f *fakeMember) get() situation {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.situation
}

func (f *fakeMember) leaderless() (time.Time, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.situation.leaderless {
		return f.since, f.changed
	}
	return time.Time{}, nil
}

func (f *fakeMember) Term() uint64 { return 1 + f.get().elections }

func (f *fakeMember) Responses() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.responses
}

func (f *fakeMember) Wait(context.Context) error {
	passes := func(delay func() time.Duration) bool {
		for start := time.Now(); time.Since(start) < delay(); {
			if !f.Stopper.Sleep(10*time.Millisecond) || time.Since(start) > f.Config.RequestTimeout() {
				return false
			}
		}
		return true
	}
	if !passes(func() time.Duration { return f.get().roundTrip }) {
		return errors.New("no read index")
	}
	f.mu.Lock()
	f.responses++
	f.mu.Unlock()
	if !passes(func() time.Duration { return f.get().applyDelay }) {
		return errors.New("not applied")
	}
	return nil
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		situation
		after  time.Duration
		reason Reason
	}{
		"cut off":                {situation{leaderless: true}, 2 * time.Second, NoLeader},
		"leader does not listen": {situation{roundTrip: time.Hour}, 2 * time.Second, NoLeader},
		"stalled disk":           {situation{stalled: true, applyDelay: time.Hour}, time.Second, DiskStalled},
		"ahead of its disk":      {situation: situation{stalled: true}},
		"far behind":             {situation{applyDelay: time.Hour}, 2 * time.Second, Behind},
		"steadily behind":        {situation{applyDelay: 3 * time.Second}, 2 * time.Second, Behind},
		"distant leader":         {situation: situation{roundTrip: 1500 * time.Millisecond}},
		"all apply slowly":       {situation: situation{applyDelay: 5 * time.Second, slowPeers: true}},
		"only member":            {situation: situation{stalled: true, applyDelay: time.Hour, alone: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, f := NewWithT(t), startFake(t)
			check := func() Reason { return f.Check(CurrentData) }
			leave := f.Leave()
			f.set(c.situation)
			time.Sleep(c.after)
			w.Expect(check()).To(Equal(None), name)
			time.Sleep(300 * time.Millisecond)
			w.Consistently(check, "20s", "70ms").Should(Equal(c.reason), name)
			w.Expect(f.Check(SoundData)).To(Equal(None), name)
			w.Expect(leave.Err() != nil).To(Equal(c.reason != None), name)

			f.set(situation{})
			w.Eventually(check, "400ms").Should(Equal(None), name)
		})
	}
}

func TestMemberRedirectsUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFake(t)
		f.set(situation{leaderless: true})
		time.Sleep(3 * time.Second)
		f.set(situation{applyDelay: time.Second})
		time.Sleep(900 * time.Millisecond)
		w.Expect([]Reason{f.Check(Leader), f.Check(CurrentData)}).To(Equal([]Reason{None, Behind}))
		w.Eventually(f.Check, "500ms").WithArguments(CurrentData).Should(Equal(None))
	})
}

func TestClientsLeaveOnceInALongFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFake(t)
		leave := f.Leave()
		for range 3 {
			f.set(situation{leaderless: true})
			time.Sleep(9500 * time.Millisecond)
			f.set(situation{applyDelay: 900 * time.Millisecond})
			time.Sleep(2 * time.Second)
		}
		w.Expect(leave.Err()).To(Succeed(), "shorter faults do not add up, and catching up does not count")

		for range 2 {
			leave = f.Leave()
			f.set(situation{leaderless: true})
			w.Eventually(leave.Done(), "10200ms").Should(BeClosed())
			w.Consistently(f.Leave().Done(), "5m", "1s").ShouldNot(BeClosed())
			f.set(situation{})
			time.Sleep(time.Second)
		}

		leave = f.Leave()
		f.Health.Set(health.Rejoining, errors.New("evidence"))
		w.Eventually(leave.Done(), "8200ms").Should(BeClosed())
	})
}

func TestEveryConditionThatServesNoKeysRedirects(t *testing.T) {
	for c := range health.Conditions {
		w, m := NewWithT(t), NewMonitor(Deps{Health: health.New(zap.NewNop())})
		m.Health.Set(c, errors.New("evidence"))
		w.Expect(m.Check(SoundData) == None).To(Equal(c.Allows(health.ServeKeys)), c.String())
		w.Expect(m.Check(Nothing)).To(Equal(None))
	}
}

func TestLogHasTheStartAndTheEndOfRedirects(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	m := NewMonitor(Deps{Config: config.Default(), Logger: zap.New(core)})
	var messages []string
	for _, reason := range []Reason{None, NoLeader, NoLeader, Behind, None, None} {
		m.publish(reason)
	}
	for _, line := range lines.All() {
		messages = append(messages, line.Message)
	}
	NewWithT(t).Expect(messages).To(Equal([]string{"redirecting clients to other members", "stopped redirecting clients"}))
}

func TestHealthyMemberReadsOncePerElectionTimeoutAndNeverRedirects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), newFake(t)
		changed := f.Changed()
		f.Stopper.Go(f.Run)
		time.Sleep(10*f.Config.Raft.ElectionTimeout + time.Millisecond)
		w.Expect(f.Responses()).To(BeEquivalentTo(10))
		w.Expect(changed.Err()).To(Succeed())

		f.set(situation{leaderless: true})
		w.Eventually(changed.Done(), "2200ms").Should(BeClosed())
		w.Expect(f.Changed().Err()).To(Succeed())
	})
}

func TestLastMemberStopsRedirectingAndForgetsItsVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFake(t)
		check := func() Reason { return f.Check(CurrentData) }
		f.set(situation{leaderless: true})
		w.Eventually(check, "3s").Should(Equal(NoLeader))
		f.set(situation{alone: true})
		w.Eventually(check, "200ms").Should(Equal(None))
		f.set(situation{applyDelay: 500 * time.Millisecond})
		w.Consistently(check, "3s", "70ms").Should(Equal(None), "a member was added")
	})
}

func TestClientsAreAskedToLeaveAfterExactlyTheLimit(t *testing.T) {
	w := NewWithT(t)
	core, lines := observer.New(zap.InfoLevel)
	m := NewMonitor(Deps{Config: config.Default(), Logger: zap.New(core), Health: health.New(zap.NewNop())})
	m.Health.SetDamaged()
	leave, due := m.Leave(), m.lastServed.Add(leaveElections*m.Config.Raft.ElectionTimeout)
	m.leaveIfDue(due.Add(-1))
	w.Expect(leave.Err()).To(Succeed())
	m.leaveIfDue(due)
	w.Expect(leave.Err()).To(HaveOccurred())
	w.Expect(lines.All()).To(ConsistOf(HaveField("Message", "asking clients to reconnect to other members")))
	w.Expect(lines.All()[0].ContextMap()).To(HaveKeyWithValue("reason", "not_serving"))
}
