package human

import (
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/sleep"
)

// progressInterval is the time between two log lines of a step. A shorter step logs nothing.
const progressInterval = 3 * time.Second

// Progress logs how far a long step has come. It counts completed work in any unit, and as an io.Writer in bytes.
type Progress struct {
	atomic.Int64

	log   *zap.Logger
	what  string
	total int64 // 0 if unknown
	began time.Time
	stop  func()
}

// StartProgress logs the progress of a step until Stop is called, even if the count does not change. total is 0 if it is unknown.
func StartProgress(log *zap.Logger, what string, total int64) *Progress {
	p := &Progress{log: log, what: what, total: total, began: time.Now()}
	p.stop = sleep.Every(progressInterval, func() { p.report() })
	return p
}

// Stop ends the step. Nothing is logged after it returns.
func (p *Progress) Stop() { p.stop() }

// Write adds the length of b to the count.
func (p *Progress) Write(b []byte) (int, error) {
	p.Add(int64(len(b)))
	return len(b), nil
}

// ByteProgress returns a callback for a step that reports how many bytes it has processed. Only the callback logs, so the step
// needs no Stop. The callback is not safe for concurrent use. totalBytes is 0 if it is unknown.
func ByteProgress(log *zap.Logger, what string, totalBytes int64) func(doneBytes int64) {
	p := &Progress{log: log, what: what, total: totalBytes, began: time.Now()}
	logged := p.began
	return func(doneBytes int64) {
		if time.Since(logged) < progressInterval {
			return
		}
		logged = time.Now()
		p.Store(doneBytes)
		sizes := []zap.Field{zap.String("done", Bytes(uint64(doneBytes)))}
		if totalBytes > 0 {
			sizes = append(sizes, zap.String("of", Bytes(uint64(totalBytes))))
		}
		p.report(sizes...)
	}
}

func (p *Progress) report(fields ...zap.Field) {
	if p.total > 0 {
		fields = append(fields, zap.Int64("percent", min(100, 100*p.Load()/p.total)))
	}
	p.log.Info(p.what, append(fields, zap.Duration("elapsed", time.Since(p.began).Round(time.Second)))...)
}
