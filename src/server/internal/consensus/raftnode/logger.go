package raftnode

import (
	"strings"

	"go.uber.org/zap"
)

// raftLogger adapts the member's logger to raft.Logger.
type raftLogger struct{ *zap.SugaredLogger }

// Infof logs at info level. It demotes one message that is frequent under load to debug level: a repeated storage acknowledgement
// for the same entry.
func (l raftLogger) Infof(format string, v ...any) {
	if strings.HasPrefix(format, "entry at index") {
		l.Debugf(format, v...)
		return
	}
	l.SugaredLogger.Infof(format, v...)
}

func (l raftLogger) Warning(v ...any) { l.Warn(v...) }

// Warningf logs at warning level. It demotes raft's claim to drop a proposal over Limits.UncommittedBytes: the node holds and retries it.
func (l raftLogger) Warningf(format string, v ...any) {
	if strings.Contains(format, "uncommitted entry size limit") {
		l.Debugf(format, v...)
		return
	}
	l.Warnf(format, v...)
}
