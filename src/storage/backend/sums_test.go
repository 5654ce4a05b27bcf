package backend

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest"
)

// A copy of the files that is taken after Flush must include the matching checksums, or salvage cannot verify it.
func TestFlushWaitsForThePageChecksums(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The write of the table is observed through its failure, whose warning is slow.
		var attempted atomic.Bool
		logger := zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel)).WithOptions(zap.Hooks(func(zapcore.Entry) error {
			time.Sleep(time.Second)
			attempted.Store(true)
			return nil
		}))
		b := open(t, Options{NoSync: true, LocateDamage: true, Logger: logger})
		check(t, b.sums.file.Close())
		putRows(b, 1, 10)
		b.Commit(Applied{})
		check(t, b.Flush())
		if !attempted.Load() {
			t.Error("Flush returned before the table was written")
		}
	})
}
