package logging

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"
)

// Rotation holds the keys of --log-rotation-config-json. They set when the log file is renamed with a timestamp, and how long
// rotated files are kept. 0 selects the default.
type Rotation struct {
	MaxSizeMiB int  `json:"maxsize"`    // file size that triggers rotation; 0: 100
	MaxAgeDays int  `json:"maxage"`     // days to keep a rotated file; 0: forever
	MaxBackups int  `json:"maxbackups"` // number of rotated files to keep; 0: all
	LocalTime  bool `json:"localtime"`  // use local time instead of UTC in file names
	Compress   bool `json:"compress"`   // with gzip
}

// ParseRotation parses and validates the JSON of --log-rotation-config-json. An empty string selects all defaults.
func ParseRotation(text string) (Rotation, error) {
	var r Rotation
	if text == "" {
		return r, nil
	}
	decoder := json.NewDecoder(bytes.NewReader([]byte(text)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		var syntax *json.SyntaxError
		if errors.As(err, &syntax) || errors.Is(err, io.ErrUnexpectedEOF) {
			return r, fmt.Errorf("improperly formatted log rotation config: %w", err)
		}
		return r, fmt.Errorf("invalid log rotation config: %w", err)
	}
	if r.MaxSizeMiB < 0 || r.MaxAgeDays < 0 || r.MaxBackups < 0 {
		return r, errors.New("invalid log rotation config: sizes, ages and counts must not be negative")
	}
	return r, nil
}

// Open returns a rotating writer for path. Rotated files are named as in etcd, so that existing log collectors find them.
func (r Rotation) Open(path string) io.WriteCloser {
	return &lumberjack.Logger{
		Filename: path, MaxSize: r.MaxSizeMiB, MaxAge: r.MaxAgeDays, MaxBackups: r.MaxBackups,
		LocalTime: r.LocalTime, Compress: r.Compress,
	}
}

// rotatedTimeLayout is the time in the name of a rotated file.
const rotatedTimeLayout = "2006-01-02T15-04-05.000"

// Rotated lists the files in the directory of path that its rotation has left, oldest first.
func Rotated(path string) (files []fs.FileInfo) {
	extension := filepath.Ext(path)
	prefix := strings.TrimSuffix(filepath.Base(path), extension) + "-"
	entries, _ := os.ReadDir(filepath.Dir(path)) // the writer reports a directory that cannot be used
	for _, e := range entries {
		rest, hasPrefix := strings.CutPrefix(e.Name(), prefix)
		stamp, hasExtension := strings.CutSuffix(strings.TrimSuffix(rest, ".gz"), extension)
		if _, err := time.Parse(rotatedTimeLayout, stamp); err != nil || !hasPrefix || !hasExtension {
			continue
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	return files
}

// RotatedFile returns the output that is rotated, or "".
func (o Options) RotatedFile() string {
	for _, name := range o.Outputs {
		if o.EnableRotation && !isSpecial(name) {
			return name
		}
	}
	return ""
}
