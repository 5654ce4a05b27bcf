package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestQuotaModeRetainsByAgeToo(t *testing.T) {
	for retention, period := range map[string]time.Duration{"0": 0, "2": 2 * time.Hour, "30m": 30 * time.Minute} {
		c := Default()
		c.Compaction.Mode, c.Compaction.Retention, c.Storage.QuotaBytes = CompactionModeQuota, retention, -1
		if err := c.Compaction.resolve(); err != nil || c.Compaction.Period != period {
			t.Errorf("retention %s: period %v, error %v", retention, c.Compaction.Period, err)
		}
		c.warnOddSettings()
		warned := slices.ContainsFunc(c.Warnings, func(w Warning) bool { return strings.Contains(w.Message, "never compacts") })
		if warned != (period == 0) {
			t.Errorf("retention %s without a quota: warned is %v", retention, warned)
		}
	}
}
