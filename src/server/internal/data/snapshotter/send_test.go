package snapshotter

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

func TestLogIsKeptWhileALargeDatabaseIsLoaded(t *testing.T) {
	const sizeBytes = 3600 * loadBytesPerSecond
	for readBytes, loading := range map[int64]time.Duration{sizeBytes: time.Hour, sizeBytes - 1: 0} {
		s, now := new(Snapshotter), time.Now()
		s.transfers.begin(1)
		s.transfers.end(1, now.Add(keepFor(readBytes, sizeBytes)))
		end := now.Add(loading + keepLogAfterSend)
		NewWithT(t).Expect(s.mayCompactLog(end)).To(BeFalse())
		NewWithT(t).Expect(s.mayCompactLog(end.Add(1))).To(BeTrue())
	}
}

func TestFailedTransferDoesNotEndAnotherPeersLoad(t *testing.T) {
	const sizeBytes = 3600 * loadBytesPerSecond
	s, now := new(Snapshotter), time.Now()
	s.transfers.begin(1)
	s.transfers.begin(1)
	s.transfers.end(1, now.Add(keepFor(sizeBytes, sizeBytes)))
	s.transfers.end(1, now.Add(keepFor(0, sizeBytes)))
	NewWithT(t).Expect(s.mayCompactLog(now.Add(time.Hour))).To(BeFalse())
}
