package wal

import (
	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"
)

// DefaultSegmentBytes is etcd's segment size. Sync starts a new segment once the current one has reached it.
const DefaultSegmentBytes = 64_000_000

// writeBytes bounds the encode buffer: a larger Append is written in pieces of about this size.
const writeBytes = 1 << 20

// Options of a log. The zero value works.
type Options struct {
	FS           vfs.FS      // default: the OS file system
	SegmentBytes int64       // default: DefaultSegmentBytes
	Logger       *zap.Logger // default: none
	Meter        *Meter      // default: metrics are discarded
	// RequireSpace, if set, frees that much space on the log's disk before a segment is allocated. It must not call the WAL.
	RequireSpace func(bytes int64)
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = DefaultSegmentBytes
	}
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.Meter == nil {
		o.Meter = NewMeter()
	}
	return o
}
