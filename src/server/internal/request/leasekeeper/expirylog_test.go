package leasekeeper

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/storage/state/lease"
)

func observedLog(level zapcore.Level) (*expiryLog, *observer.ObservedLogs) {
	core, lines := observer.New(level)
	return &expiryLog{logger: zap.New(core)}, lines
}

var (
	neverRenewed = lease.Expiry{TTL: time.Hour, Origin: lease.FromGrant, Idle: time.Hour}
	lostSession  = lease.Expiry{TTL: 10 * time.Second, Origin: lease.FromRenewal, Idle: 10 * time.Second}
)

func TestMillionExpiriesLogFewLines(t *testing.T) {
	for _, perSecond := range []time.Duration{revokesPerSecond, 1000, 25} {
		log, lines := observedLog(zap.InfoLevel)
		start, apart := time.Now(), time.Second/perSecond
		for i := range time.Duration(1e6) {
			log.add(1, neverRenewed, 1, start.Add(i*apart))
		}
		NewWithT(t).Expect(lines.Len()).To(And(BeNumerically("<", 100), BeEquivalentTo(logBurst+1e6*apart/logInterval)))
	}
}

func TestRoutineExpiriesDoNotHideALostSession(t *testing.T) {
	w, now := NewWithT(t), time.Now()
	log, lines := observedLog(zap.DebugLevel)
	for range logBurst + 2 {
		log.add(1, neverRenewed, 1, now)
	}
	log.add(1, neverRenewed, 1, now.Add(logInterval-1))
	w.Expect(lines.FilterLevelExact(zap.DebugLevel).Len()).To(Equal(3))
	lines.TakeAll()

	log.add(0xabc, lostSession, 2, now)
	log.add(1, neverRenewed, 1, now.Add(logInterval))
	got := lines.FilterLevelExact(zap.InfoLevel).All()
	w.Expect(got).To(HaveLen(2))
	w.Expect(got[0].ContextMap()).To(Equal(map[string]any{
		"lease-id": "0000000000000abc", "ttl": "10s", "keys": int64(2), "last-renewal": "10s ago", "member-paused": "0s",
		"similar-skipped": int64(0),
	}))
	w.Expect(got[1].ContextMap()).To(And(
		HaveKeyWithValue("similar-skipped", int64(3)), HaveKeyWithValue("last-renewal", "none since the grant 1h0m0s ago"),
	))
}

func TestOnlyALongPauseIsAWarning(t *testing.T) {
	for paused, want := range map[time.Duration]zapcore.Level{5*time.Second - 1: zap.InfoLevel, 5 * time.Second: zap.WarnLevel} {
		log, lines := observedLog(zap.InfoLevel)
		e := lostSession
		e.Paused = paused
		log.add(1, e, 1, time.Now())
		NewWithT(t).Expect(lines.All()).To(HaveExactElements(HaveField("Level", want)))
	}
}

func TestAPauseThatTheLeaseOutlastedIsNoWarning(t *testing.T) {
	log, lines := observedLog(zap.InfoLevel)
	e := lostSession
	e.Paused, e.Outlasted = 6*time.Second, true
	log.add(1, e, 1, time.Now())
	NewWithT(t).Expect(lines.All()).To(HaveExactElements(HaveField("Level", zap.InfoLevel)))
}

// The clock cannot explain a lease that a client has revoked meanwhile.
func TestUnexplainedExpiryIsNoWarning(t *testing.T) {
	log, lines := observedLog(zap.InfoLevel)
	log.add(1, lease.Expiry{}, 0, time.Now())
	NewWithT(t).Expect(lines.All()).To(HaveExactElements(HaveField("Level", zap.InfoLevel)))
}

func TestIdleLeaderIsNotTakenForPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFakeLeader(t)
		advance(testTTL)
		want := lease.Expiry{TTL: testTTL, Origin: lease.FromGrant, Idle: testTTL}
		NewWithT(t).Expect(f.Clock.Explain(testLease, time.Now())).To(Equal(want))
	})
}
