package audit

import (
	"fmt"

	"quoin.dev/server/logging"
)

// Level selects which requests are logged.
type Level string

// Each level includes the previous one.
const (
	LevelDenied Level = "denied" // requests that were denied
	LevelWrites Level = "writes" // and changes, logins and snapshots
	LevelAll    Level = "all"    // and everything else
)

// Stderr is the Path that selects standard error.
const Stderr = "stderr"

// Options set the destination and level of the audit log. An empty Path disables it.
type Options struct {
	Path  string // a file, or Stderr
	Level Level
	// RotationJSON configures file rotation, in the format of --log-rotation-config-json.
	RotationJSON string
}

// Check validates the options without opening the file.
func (o Options) Check() error {
	switch o.Level {
	case LevelDenied, LevelWrites, LevelAll:
	default:
		return fmt.Errorf("--audit-log-level must be %q, %q or %q (set to %q)", LevelDenied, LevelWrites, LevelAll, o.Level)
	}
	if _, err := logging.ParseRotation(o.RotationJSON); err != nil {
		return fmt.Errorf("--audit-log-rotation-config-json: %w", err)
	}
	return nil
}

// File returns the path of the log, or "" if it is not written to a file.
func (o Options) File() string {
	if o.Path == Stderr {
		return ""
	}
	return o.Path
}
