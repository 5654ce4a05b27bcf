package human

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestProgressIsLoggedUntilTheStepStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		step := StartProgress(zap.New(core), "copying", 200)
		step.Add(50)
		time.Sleep(progressInterval + time.Millisecond)
		step.Stop()
		time.Sleep(time.Minute)
		checkOneLine(t, logs, map[string]any{"percent": int64(25), "elapsed": progressInterval})
	})
}

func TestByteProgressIsLoggedOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		report := ByteProgress(zap.New(core), "copying", 200)
		report(10)
		time.Sleep(progressInterval)
		report(50)
		report(60)
		checkOneLine(t, logs, map[string]any{"done": "50 B", "of": "200 B", "percent": int64(25), "elapsed": progressInterval})
	})
}

func checkOneLine(t *testing.T, logs *observer.ObservedLogs, want map[string]any) {
	t.Helper()
	if lines := logs.All(); len(lines) != 1 || !maps.Equal(lines[0].ContextMap(), want) {
		t.Errorf("logged %v, want one line with %v", lines, want)
	}
}
