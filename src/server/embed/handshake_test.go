package embed

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

func TestOnlyAHealthyMemberWithARecentLeaderCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		w.Expect(catchesUp(nil, time.Time{})).To(BeTrue())
		w.Expect(catchesUp(nil, time.Now().Add(-readyTimeout/2))).To(BeTrue(), "an election")
		w.Expect(catchesUp(nil, time.Now().Add(-readyTimeout))).To(BeFalse())
		w.Expect(catchesUp([]error{errors.New("the disk has stalled")}, time.Time{})).To(BeFalse())
	})
}

func TestDismissalsDelayNoConnectionForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWithT(t)
		var d dismissals
		w.Expect(d.Holds(0)).To(BeFalse())
		d.record()
		time.Sleep(reconnectPause / 2)
		w.Expect(d.Holds(0)).To(BeTrue())
		w.Expect(d.Holds(reconnectPause)).To(BeFalse(), "other clients were dismissed meanwhile")
		time.Sleep(reconnectPause / 2)
		w.Expect(d.Holds(0)).To(BeFalse())
	})
}
