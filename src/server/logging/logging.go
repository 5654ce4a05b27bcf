// Package logging builds the member's logger, which uses etcd's line format and never blocks on its output.
package logging

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/pkg/logutil"
)

// TimeLayout is the ts field of every line.
const TimeLayout = logutil.TimeLayout

// Names of outputs that are not file paths.
const (
	OutputDefault = "default" // stderr
	OutputStderr  = "stderr"
	OutputStdout  = "stdout"
	OutputJournal = "systemd/journal"
)

// Options set the level, format and outputs of the log. The zero value means info, JSON, stderr.
type Options struct {
	Logger         string   // only "zap" is supported
	Level          string   // debug, info, warn, error, panic or fatal
	Format         string   // json or console
	Outputs        []string // see the Output names; everything else is a file path
	EnableRotation bool     // rotate the one file among the outputs
	RotationJSON   string   // see Rotation; empty: its defaults
	// QueueBytes bounds the lines that wait for one slow output; 0 = 8 MiB.
	QueueBytes int64
}

// Log is a logger together with the writers behind it.
type Log struct {
	*zap.Logger
	Level zap.AtomicLevel // may be changed while the member runs
	async []*asyncWriter
}

// Check validates the options without opening any output.
func (o Options) Check() error {
	_, _, err := o.parse()
	return err
}

func (o Options) parse() (zapcore.Level, zapcore.Encoder, error) {
	switch o.Logger {
	case "", "zap":
	case "capnslog":
		return 0, nil, errors.New("--logger=capnslog is removed in v3.5")
	default:
		return 0, nil, fmt.Errorf("--logger: unknown logger option %q; only zap is supported", o.Logger)
	}
	level, err := parseLevel(o.Level)
	if err != nil {
		return 0, nil, err
	}
	encoder, err := newEncoder(o.Format)
	if err != nil {
		return 0, nil, err
	}
	return level, encoder, o.checkOutputs()
}

// checkOutputs rejects invalid combinations of outputs.
func (o Options) checkOutputs() error {
	if len(o.Outputs) > 1 {
		if slices.Contains(o.Outputs, OutputDefault) {
			return errors.New(`--log-outputs: multi logoutput for "default" is not supported yet; write stderr instead`)
		}
		if slices.Contains(o.Outputs, OutputJournal) {
			return fmt.Errorf("running with %s but other '--log-outputs' values (%q) are configured; the journal must be the only output",
				OutputJournal, slices.Sorted(slices.Values(o.Outputs)))
		}
	}
	if !o.EnableRotation {
		return nil
	}
	files := slices.DeleteFunc(slices.Clone(o.Outputs), isSpecial)
	if len(files) != 1 {
		return errors.New("--log-outputs requires a single file path when --log-rotate-config-json is defined")
	}
	if _, err := ParseRotation(o.RotationJSON); err != nil {
		return fmt.Errorf("--log-rotation-config-json: %w", err)
	}
	return nil
}

func parseLevel(s string) (zapcore.Level, error) {
	if s == "" {
		return zapcore.InfoLevel, nil
	}
	level, err := zapcore.ParseLevel(s)
	if err != nil {
		return 0, fmt.Errorf("--log-level: unrecognized level: %q (must be one of debug, info, warn, error, panic, fatal)", s)
	}
	return level, nil
}

func newEncoder(format string) (zapcore.Encoder, error) {
	c := logutil.NewEncoderConfig()
	switch format {
	case "", "json":
		return zapcore.NewJSONEncoder(c), nil
	case "console":
		return zapcore.NewConsoleEncoder(c), nil
	}
	return nil, fmt.Errorf("--log-format: unknown log format: %s, supported values json, console", format)
}

// New opens the outputs and returns a logger that writes to them. The caller must close it after everything else.
func New(o Options) (*Log, error) {
	level, encoder, err := o.parse()
	if err != nil {
		return nil, err
	}
	names := o.Outputs
	if len(names) == 0 {
		names = []string{OutputDefault}
	}
	log := &Log{Level: zap.NewAtomicLevelAt(level)}
	cores := make([]zapcore.Core, 0, len(names))
	seen := map[string]bool{}
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		out, err := o.open(name)
		if err != nil {
			log.Close()
			return nil, err
		}
		a := newAsyncWriter(out, encoder, o.QueueBytes)
		log.async = append(log.async, a)
		cores = append(cores, &core{LevelEnabler: log.Level, encoder: encoder, out: a})
	}
	log.Logger = zap.New(zapcore.NewTee(cores...), zap.AddCaller(), zap.ErrorOutput(log.async[0]))
	return log, nil
}

// Dropped returns the number of lines lost because an output was blocked or failed.
func (l *Log) Dropped() uint64 {
	var n uint64
	for _, a := range l.async {
		n += a.dropped.Load()
	}
	return n
}

// Close writes what is still buffered, for at most flushTimeout per output, and closes the files.
func (l *Log) Close() {
	for _, a := range l.async {
		a.close(flushTimeout)
	}
	for _, a := range l.async {
		_ = a.out.close()
	}
}

// flushTimeout bounds how long a blocked output can delay shutdown.
const flushTimeout = 500 * time.Millisecond
