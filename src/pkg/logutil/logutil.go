// Package logutil builds loggers that use the server's log format. It is compatible with go.etcd.io/etcd/client/pkg/v3/logutil.
package logutil

import (
	"fmt"
	"os"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Log formats.
const (
	JSONLogFormat    = "json"
	ConsoleLogFormat = "console"
	JsonLogFormat    = JSONLogFormat //nolint:revive // an older name
)

// Defaults of a logger.
var (
	DefaultLogFormat = JSONLogFormat
	DefaultLogLevel  = "info"
)

// TimeLayout is the ts field of a line. It has microseconds, and the offset of the time zone without a colon.
const TimeLayout = "2006-01-02T15:04:05.000000Z0700"

// NewEncoderConfig returns the field names and formats of the server's log lines. etcd's package lacks it.
func NewEncoderConfig() zapcore.EncoderConfig {
	return zapcore.EncoderConfig{
		TimeKey:        "ts",
		LevelKey:       "level",
		NameKey:        "logger",
		CallerKey:      "caller",
		MessageKey:     "msg",
		StacktraceKey:  "stacktrace",
		LineEnding:     zapcore.DefaultLineEnding,
		EncodeLevel:    zapcore.LowercaseLevelEncoder,
		EncodeTime:     zapcore.TimeEncoderOfLayout(TimeLayout),
		EncodeDuration: zapcore.StringDurationEncoder,
		EncodeCaller:   zapcore.ShortCallerEncoder,
	}
}

// DefaultZapLoggerConfig writes JSON lines at level info and above to stderr. Each second it logs the first 100 identical
// messages and then every 100th. Copies share its Level.
var DefaultZapLoggerConfig = zap.Config{
	Level:            zap.NewAtomicLevelAt(ConvertToZapLevel(DefaultLogLevel)),
	Sampling:         &zap.SamplingConfig{Initial: 100, Thereafter: 100},
	Encoding:         DefaultLogFormat,
	EncoderConfig:    NewEncoderConfig(),
	OutputPaths:      []string{"stderr"},
	ErrorOutputPaths: []string{"stderr"},
}

// CreateDefaultZapLogger returns a logger built from DefaultZapLoggerConfig with the given level.
func CreateDefaultZapLogger(level zapcore.Level) (*zap.Logger, error) {
	c := DefaultZapLoggerConfig
	c.Level = zap.NewAtomicLevelAt(level)
	return c.Build()
}

// ConvertToZapLevel parses a level name: debug, info, warn, error, dpanic, panic or fatal. It panics on any other name.
func ConvertToZapLevel(lvl string) zapcore.Level {
	level, err := zapcore.ParseLevel(lvl)
	if err != nil {
		panic("logutil: " + err.Error())
	}
	return level
}

// ConvertToZapFormat checks the name of a format; an empty one is DefaultLogFormat.
func ConvertToZapFormat(format string) (string, error) {
	switch format {
	case "":
		return DefaultLogFormat, nil
	case JSONLogFormat, ConsoleLogFormat:
		return format, nil
	}
	return "", fmt.Errorf("unknown log format: %s, supported values json, console", format)
}

// MergeOutputPaths sorts and deduplicates both lists of outputs. A list that contains /dev/null is reduced to that entry.
func MergeOutputPaths(cfg zap.Config) zap.Config {
	cfg.OutputPaths, cfg.ErrorOutputPaths = mergePaths(cfg.OutputPaths), mergePaths(cfg.ErrorOutputPaths)
	return cfg
}

func mergePaths(paths []string) []string {
	if slices.Contains(paths, os.DevNull) {
		return []string{os.DevNull}
	}
	return slices.Compact(slices.Sorted(slices.Values(paths)))
}
