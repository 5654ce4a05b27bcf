package logging

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"

	"github.com/coreos/go-systemd/v22/journal"
	"go.uber.org/zap/zapcore"
)

// journalOutput hands lines to systemd's journal over its native protocol, so that `journalctl -p warning` finds them by level.
type journalOutput struct {
	identifier string // the name that the program was started under
	send       func(message string, priority journal.Priority, fields map[string]string) error
}

// journalSocket is where journald listens.
const journalSocket = "/run/systemd/journal/socket"

func openJournal() (output, error) {
	conn, err := net.Dial("unixgram", journalSocket)
	if err != nil {
		return nil, errors.New("can't find journal (" + err.Error() + ")")
	}
	_ = conn.Close()
	return journalOutput{identifier: filepath.Base(os.Args[0]), send: journal.Send}, nil
}

func (j journalOutput) put(level zapcore.Level, text []byte) error {
	return j.send(string(bytes.TrimRight(text, "\n")), priority(level), map[string]string{"SYSLOG_IDENTIFIER": j.identifier})
}

func (j journalOutput) close() error { return nil }

func priority(level zapcore.Level) journal.Priority {
	switch level {
	case zapcore.DebugLevel:
		return journal.PriDebug
	case zapcore.InfoLevel:
		return journal.PriInfo
	case zapcore.WarnLevel:
		return journal.PriWarning
	case zapcore.ErrorLevel:
		return journal.PriErr
	}
	return journal.PriCrit
}
