package raftnode

import (
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

func TestSnapshotIsDurableBeforeItIsAcknowledgedOrInstalled(t *testing.T) {
	writes := []string{"job", "sync", "save snapshot", "append 0", "sync"}
	for failing := range len(writes) + 1 {
		synctest.Test(t, func(t *testing.T) {
			s := newFollower(t)
			s.failIn.Store(int64(failing))
			s.disk.shut()
			s.InWAL(func() error { s.disk.pass(); return nil })
			synctest.Wait() // the appender is blocked, so the job and the snapshot share its next write
			s.InWAL(func() error { return s.write("job") })
			s.receiveSnapshot(20)
			s.disk.open()
			if failing == 0 {
				s.w.Expect(s.calls.take()).To(Equal(append(slices.Clone(writes), "install 20")))
				s.w.Expect(s.fatal.take()).To(BeEmpty())
				s.w.Expect(s.Applied()).To(BeEquivalentTo(20))
				s.expectSent("all writes have succeeded", "AppResp index=20")
				return
			}
			s.w.Expect(s.calls.take()).To(Equal(writes[:failing]), "nothing follows a failed write")
			s.w.Expect(s.fatal.take()).To(HaveExactElements(MatchError(syscall.EIO)))
			s.expectSent("a write has failed")
		})
	}
}

func TestStoredCommitWaitsForTheWAL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.disk.shut()
		s.replicate(10, 11, 1)
		s.w.Expect([]uint64{s.Commit(), s.StoredCommit()}).To(Equal([]uint64{11, 10}))
		s.disk.open()
		s.w.Expect(s.StoredCommit()).To(BeEquivalentTo(11))
	})
}

func TestStepsGrowOnAFastDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t)
		s.replicate(10, 10, slices.Repeat([]int{minStepBytes - entryOverheadBytes}, 8)...)
		const one = "append 1"
		s.w.Expect(s.calls.take()).To(HaveExactElements(one, "sync", one, one, one, one, "sync", one, one, one, "sync"))
		s.heartbeat(11)
		s.w.Expect(s.lastWriteBytes.Load()).To(BeEquivalentTo(3*minStepBytes), "a write without entries does not change the pace")
		s.w.Expect(nextStep(maxStepBytes, 1, time.Second, time.Second)).To(BeEquivalentTo(maxStepBytes), "the write met its target")
	})
}

func TestApplierWaitsForTheDiskOnlyBeyondTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFollower(t, withLimits(Limits{UnsyncedBytes: 1000}))
		s.disk.shut()
		s.replicate(10, 11, 1)
		s.w.Expect(s.Applied()).To(BeEquivalentTo(11))
		s.replicate(11, 12, 1000)
		s.sleep(tick)
		s.w.Expect(s.Applied()).To(BeEquivalentTo(11))
		s.w.Expect(s.AwaitingDiskFor(time.Now())).To(Equal(tick))
		s.disk.open()
		s.w.Expect(s.Applied()).To(BeEquivalentTo(12))
		s.w.Expect(s.AwaitingDiskFor(time.Now())).To(BeZero())
	})
}
