package rebuild

import (
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// This file logs how far a long step has come.

// interval is the time between two lines. A shorter step logs nothing.
const interval = 3 * time.Second

// A Step counts completed work, in any unit. As an io.Writer it counts bytes.
type Progress struct {
	atomic.Int64
	stop chan struct{}
}

// StartProgress logs the progress of a step until Stop is called. total is 0 if it is unknown.
func StartProgress(log *zap.Logger, what string, total int64) *Progress {
	s, began := &Progress{stop: make(chan struct{})}, time.Now()
	go func() {
		for {
			select {
			case <-s.stop:
				return
			case <-time.After(interval):
			}
			percent := zap.Skip()
			if total > 0 {
				percent = zap.Int64("percent", min(100, 100*s.Load()/total))
			}
			log.Info(what, percent, zap.Duration("elapsed", time.Since(began).Round(time.Second)))
		}
	}()
	return s
}

// Stop ends the step. Nothing is logged after it returns.
func (s *Progress) Stop() { s.stop <- struct{}{} }

func (s *Progress) Write(p []byte) (int, error) {
	s.Add(int64(len(p)))
	return len(p), nil
}
