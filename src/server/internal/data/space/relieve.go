package space

import (
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/mvcc"
)

// busyInterval is the time between two checks while writes wait, or exceed the watermark.
const busyInterval = 10 * time.Millisecond

// Delays, in units of Options.Interval.
const (
	// A store that is full of history gives its clients clientGrace to compact, counted from their last sign of doing so, and
	// maxClientGrace in all. The first is below the 5 s for which etcdctl waits, so that it gets the real error.
	clientGrace    = 3
	maxClientGrace = 15
	// rejectionMemory is how long a rejected write must fit before the alarm is cleared, unless it is retried.
	rejectionMemory = 15
	// pressureMemory is how long situation.pressed stays set.
	pressureMemory = 3
	// footprintLife is how long a measurement counts while little is written. Deletes turn keys into history meanwhile.
	footprintLife = 60
)

// footprintPauseFactor bounds the time spent on measuring: the next measurement waits this many times as long as the last one took.
const footprintPauseFactor = 4

// reliever is the loop that compacts, and decides about the writes that wait. Its fields belong to that loop.
type reliever struct {
	*Manager

	blockedBytes int64 // stays set until it fits or is rejected, even if its client gives up
	blockedSince time.Time
	// clientActive is when a client last compacted or announced that, or blockedSince if that is later.
	clientActive    time.Time
	compactRevision int64
	// suspect means that the last check found the database full. Sizes and the index are not read atomically, so a second check
	// with a new measurement has to confirm that.
	suspect bool

	footprint       mvcc.Footprint
	measuredAt      time.Time
	measuringTook   time.Duration
	measuredWritten int64 // store.Usage.WrittenBytes at that time
}

func (r *reliever) run() {
	for {
		r.check(time.Now())
		if !r.sleep(busyInterval, nil) || r.blockedBytes == 0 && !r.sleep(r.o.Interval, r.Quota.Demanded()) {
			return
		}
	}
}

func (r *reliever) check(now time.Time) {
	u := r.Store.Usage()
	r.takeDemand(u, now)
	s := r.situation(u, now)
	if s.needsFootprint() && !u.Compacting && r.footprintIsStale(u, s, now) {
		if !r.measure() {
			return
		}
		u, now = r.Store.Usage(), time.Now()
		s = r.situation(u, now)
	}
	s.expectsCompaction = now.Sub(r.clientActive) < clientGrace*r.o.Interval && now.Sub(r.blockedSince) < maxClientGrace*r.o.Interval
	if s.defragUrgency() == urgent {
		select {
		case r.defragWanted <- struct{}{}:
		default:
		}
	}
	r.respond(s, now)
	if keepBytes, compact := s.historyToKeep(); compact {
		r.compact(r.footprint.RevisionKeeping(keepBytes), s)
	}
}

func (r *reliever) takeDemand(u store.Usage, now time.Time) {
	d := r.Quota.TakeDemand()
	if d.Bytes > 0 && r.blockedBytes == 0 {
		r.blockedSince, r.clientActive = now, now
	}
	if d.Claimed || u.CompactRevision != r.compactRevision {
		r.clientActive, r.compactRevision = now, u.CompactRevision
	}
	if r.setBlocked(max(r.blockedBytes, d.Bytes)); r.blockedBytes > 0 {
		r.notePressure(now)
	}
}

func (r *reliever) notePressure(now time.Time) {
	r.update(func(k *knowledge) { k.pressedUntil = now.Add(pressureMemory * r.o.Interval) })
}

func (r *reliever) setBlocked(bytes int64) {
	r.blockedBytes = bytes
	r.update(func(k *knowledge) { k.blockedBytes = bytes })
}

func (r *reliever) footprintIsStale(u store.Usage, s situation, now time.Time) bool {
	age := now.Sub(r.measuredAt)
	switch {
	case !s.measured():
		return true
	case r.suspect:
		// Under the alarm nothing depends on the confirmation, and rejected writes keep asking for it.
		return !s.alarmed || u.Revision != r.footprint.Revision && age >= r.o.Interval
	case u.Revision == r.footprint.Revision, age < footprintPauseFactor*r.measuringTook:
		return false
	case s.alarmed:
		return age >= r.o.Interval
	}
	return s.blocked() || u.WrittenBytes-r.measuredWritten >= s.percent(leastPercent) || age >= footprintLife*r.o.Interval
}

// measure takes a new footprint. It fails only while the member stops, or a snapshot replaces the store.
func (r *reliever) measure() bool {
	begun, written := time.Now(), r.Store.Usage().WrittenBytes
	f, err := r.Store.Footprint(r.Stopper.Context())
	if err != nil {
		return false
	}
	r.footprint, r.measuredAt, r.measuringTook, r.measuredWritten = f, time.Now(), time.Since(begun), written
	r.update(func(k *knowledge) { k.footprint = &f })
	return true
}

// respond wakes or rejects the waiting writes, or lets them wait.
func (r *reliever) respond(s situation, now time.Time) {
	full, confirmed := s.full(), r.suspect
	r.suspect = full && !confirmed
	switch {
	case full && confirmed:
		r.update(func(k *knowledge) {
			if s.blockedBytes >= s.rejectedBytes {
				k.rejectedBytes, k.rejectedUntil = s.blockedBytes, now.Add(rejectionMemory*r.o.Interval)
			}
		})
		r.setBlocked(0)
		r.Quota.Full()
	case !s.blocked():
		r.setBlocked(0)
		r.Quota.Wake()
	case len(r.Store.Alarms(pb.AlarmType_NONE)) > 0:
		r.Quota.Wake() // they fail at once
	}
}

func (r *reliever) compact(revision int64, s situation) {
	if !r.Serving() || len(r.Store.Alarms(pb.AlarmType_CORRUPT)) > 0 {
		return
	}
	ctx := r.Stopper.Context()
	if err := r.Compact(ctx, revision); err != nil {
		if ctx.Err() == nil {
			r.Logger.Warn("failed auto compaction; retrying", zap.Int64("revision", revision), zap.Error(err))
			r.sleep(r.o.Interval/10, nil)
		}
		return
	}
	r.compactions.Add(1)
	r.notePressure(time.Now())
	r.Logger.Info("compacting the oldest history because the quota is near", zap.Int64("revision", revision),
		zap.Int64("kept-revisions", r.footprint.Revision-revision), zap.Int64("in-use-bytes", s.usedBytes), zap.Int64("quota-bytes", s.quotaBytes))
}
