package space

import (
	"encoding/json"
	"time"

	"go.uber.org/zap"
)

// Periodic stores its samples, or members that restart more often than the retention would never compact. It stores ages instead of
// times. Downtime then does not count, and no change of the clock can discard history early.
const (
	// savedSamples is about the most that are stored for one retention period.
	savedSamples = 64
	// minSaveInterval spares the disk if the retention is short.
	minSaveInterval = 10 * time.Second
)

type savedSample struct {
	Age      time.Duration `json:"ageNanoseconds"`
	Revision int64         `json:"revision"`
}

// load returns the samples of earlier runs. It ignores what it cannot read, and revisions that the store does not have.
func (s CompactedStore) load() (past []sample) {
	var saved []savedSample
	current, err := s.Revision()
	if err != nil || json.Unmarshal(s.Saved, &saved) != nil {
		return nil
	}
	for _, old := range saved {
		if old.Age >= 0 && old.Revision <= current {
			past = append(past, sample{time.Now().Add(-old.Age), old.Revision})
		}
	}
	return past
}

func (s CompactedStore) save(past []sample, retention time.Duration) {
	if s.Save == nil {
		return
	}
	var saved []savedSample
	var last time.Time
	for _, p := range past {
		if p.at.Sub(last) >= retention/savedSamples {
			saved, last = append(saved, savedSample{time.Since(p.at), p.revision}), p.at
		}
	}
	data, _ := json.Marshal(saved) // numbers cannot fail
	if err := s.Save(data); err != nil {
		s.Logger.Info("failed to save the progress of periodic compaction; a restart will delay it", zap.Error(err))
	}
}
