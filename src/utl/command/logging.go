package command

import (
	"io"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/logutil"
	"quoin.dev/pkg/plain"
)

// newLogger returns a logger in etcdutl's format: time, level, caller, message and fields, separated by tabs.
func newLogger(w io.Writer) *zap.Logger {
	cfg := logutil.NewEncoderConfig()
	cfg.EncodeTime = func(t time.Time, out zapcore.PrimitiveArrayEncoder) { out.AppendString(t.UTC().Format(time.RFC3339)) }
	encoder := zapcore.NewConsoleEncoder(cfg)
	return zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(plain.Writer{To: w})), zapcore.InfoLevel), zap.AddCaller())
}

// progress returns a callback that logs the progress of the named operation. The callback is not safe for concurrent use.
func (a *app) progress(what string, totalBytes int64) func(doneBytes int64) {
	return human.ByteProgress(a.logger, what, totalBytes)
}
