package wal

import (
	"time"

	"quoin.dev/pkg/meter"
)

// Meter holds the metrics of a log. Create it with NewMeter. It may outlive the WAL.
type Meter struct {
	Fsync, Write *meter.Histogram // each fdatasync, each write
	WrittenBytes meter.Counter
}

// NewMeter returns a Meter with all metrics at zero.
func NewMeter() *Meter {
	l := meter.Seconds(time.Millisecond, 14)
	return &Meter{Fsync: meter.New(l), Write: meter.New(l)}
}
