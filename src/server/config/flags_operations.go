package config

import (
	"time"

	"quoin.dev/server/logging"
)

const defaultRotation = `{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`

func registerOperations(r *registrar, c *Config) {
	r.section("Logging and metrics")
	r.str(&c.Logging.Logger, "logger", "zap", `Logger to use. Only "zap" is supported.`)
	r.uniqueStrings(&c.Logging.Outputs, "log-outputs", logging.OutputDefault,
		`Comma-separated log destinations: "stderr", "stdout" or file paths; or "systemd/journal" by itself. "default" means stderr.`)
	r.str(&c.Logging.Level, "log-level", "info", "Minimum log level: debug, info, warn, error, panic or fatal.")
	r.str(&c.Logging.Format, "log-format", "json", "Log format: json or console.")
	r.bool(&c.Logging.EnableRotation, "enable-log-rotation", false, "Rotate the log file. --log-outputs must name exactly one file.")
	r.str(&c.Logging.RotationJSON, "log-rotation-config-json", defaultRotation,
		"Log rotation settings: size in MB, age in days, files to keep (0 keeps all), local time in file names, gzip compression.")
	r.str(&c.Metrics, "metrics", "basic", `Metrics detail: "basic", or "extensive" to add RPC latency histograms.`)
	r.bool(&c.HTTP.EnablePprof, "enable-pprof", false, "Serve /debug/pprof/ on the client port.")
	r.bool(&c.HTTP.EnableGateway, "enable-grpc-gateway", true, "Serve the JSON gateway on the client port.")
	r.duration(&c.WarningApplyDuration, "warning-apply-duration", 100*time.Millisecond,
		"Log a warning if applying a request takes longer than this.")
	r.duration(&c.WarningUnaryRequestDuration, "warning-unary-request-duration", 300*time.Millisecond,
		"Log a warning if a unary request takes longer than this.")
	r.bool(&c.Tracing.Enabled, "enable-distributed-tracing", false, "Export OpenTelemetry traces.")
	r.str(&c.Tracing.Address, "distributed-tracing-address", "localhost:4317", "OpenTelemetry collector address.")
	r.str(&c.Tracing.ServiceName, "distributed-tracing-service-name", "etcd", "Service name in spans.")
	r.str(&c.Tracing.InstanceID, "distributed-tracing-instance-id", "", "Instance ID in spans.")
	r.int(&c.Tracing.SamplingRate, "distributed-tracing-sampling-rate", 0, "Requests traced per million.")

	r.section("Corruption checks")
	r.duration(&c.Storage.CorruptCheckTime, "corrupt-check-time", 0,
		"Interval at which the leader has all members reread and hash their keys. An explicit 0 disables the check. "+
			"If the flag is not set, running checksums are compared every few seconds while there are writes, within 1% of the time. "+
			"A value above 0 turns off the self-repair of outvoted data, in favor of the CORRUPT alarm.")
	r.duration(&c.Storage.CompactHashCheckTime, "compact-hash-check-time", time.Minute,
		"Interval between compaction hash checks (feature gate CompactHashCheck).")
	r.duration(&c.Storage.ScrubInterval, "scrub-interval", 24*time.Hour,
		"Interval at which the member verifies its database and WAL on disk in the background. 0 disables the scrub. Not in etcd.")
	r.uint(&c.Storage.MaxRepairs, "max-repairs", 3,
		"Maximum repairs of disk damage or outvoted data in 24 hours. After that, a damaged member exits, and an outvoted one serves no keys. "+
			"0 disables repair. Not in etcd.")
}

func registerTuning(r *registrar, c *Config) {
	r.section("Tuning and feature gates")
	r.value(&c.Features, "feature-gates", `Feature gates to set, as "Name=true,Name=false". `+
		"Setting CompactHashCheck=true or InitialCorruptCheck=false turns off the self-repair of outvoted data, in favor of the CORRUPT alarm. "+
		"Setting InitialCorruptCheck=true turns it off at startup, where the member exits instead.")
	r.str(&c.Storage.FreelistType, "backend-bbolt-freelist-type", "", "bbolt freelist type: array or map.")
	r.duration(&c.Storage.BatchInterval, "backend-batch-interval", 0,
		"Maximum time before applied writes are committed to the database. 0 means 100ms.")
	r.int(&c.Storage.BatchLimit, "backend-batch-limit", 0, "Maximum operations per database commit. 0 means 10000.")
	r.uint(&c.Storage.DefragThresholdMiB, "bootstrap-defrag-threshold-megabytes", 0,
		"Defragment at startup if this would free at least this many MiB. 0 disables it.")
	r.duration(&c.WatchProgressNotifyInterval, "watch-progress-notify-interval", 0,
		"Interval between watch progress notifications; at least 100ms. 0 means 10m.")
	r.bool(&c.Storage.UnsafeNoFsync, "unsafe-no-fsync", false,
		"Disable fsync and WAL preallocation. Acknowledged writes can be lost if the machine fails. For testing only.")
}

// retiredFlags did something in etcd 2 or in etcd's own tests.
var retiredFlags = []string{
	"cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer",
	"max-retry-attempts", "peer-election-timeout", "peer-heartbeat-interval", "retry-interval", "snapshot",
	"test.coverprofile", "test.outputdir", "v", "vv",
}

func registerRetired(r *registrar, c *Config) {
	r.section("Ignored flags")
	for _, name := range retiredFlags {
		r.value(ignored{name: name, warn: func(text string) { c.warn(text) }}, name, "Ignored.")
	}
}
