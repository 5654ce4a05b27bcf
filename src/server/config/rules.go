package config

import (
	"maps"
	"slices"
)

// This file and translate.go translate the flags, variables and file keys of etcd 3.4 to 3.6 that etcd 3.7 lacks.

// A rule says what became of an old setting. With neither flag nor gate, the setting is ignored.
type rule struct {
	flag    string // its new name
	gate    string // the feature gate that replaces it
	advice  string // what to do about an ignored setting that is turned on
	boolean bool
	in33    bool // etcd 3.4 already rejects the flag, and ignores the variable and the key
}

const (
	withoutV2        = "the v2 API is not served, so run quoin-proxy for its clients"
	withoutProxy     = "if this machine was a proxy, run quoin-proxy instead of a member"
	withoutDiscovery = "a member without data needs --initial-cluster, --discovery-srv or --discovery-endpoints instead"
)

// rules has all old settings, by flag name.
var rules = func() map[string]rule {
	all := map[string]rule{
		"ca-file":            {flag: "trusted-ca-file", in33: true},
		"peer-ca-file":       {flag: "peer-trusted-ca-file", in33: true},
		"log-output":         {flag: "log-outputs"},
		"debug":              {flag: "log-level", boolean: true},
		"log-package-levels": {advice: "use --log-level"},

		"enable-v2":                {advice: withoutV2, boolean: true},
		"experimental-enable-v2v3": {advice: withoutV2},
		"proxy":                    {advice: withoutProxy},
		"proxy-dial-timeout":       {},
		"proxy-failure-wait":       {},
		"proxy-read-timeout":       {},
		"proxy-refresh-interval":   {},
		"proxy-write-timeout":      {},
		"discovery":                {advice: withoutDiscovery},
		"discovery-proxy":          {},

		"next-cluster-version-compatible":         {boolean: true},
		"experimental-wait-cluster-ready-timeout": {},
		"experimental-snapshot-catch-up-entries":  {flag: "snapshot-catchup-entries"}, // the spelling in files
		"experimental-compact-hash-check-enabled": {gate: "CompactHashCheck", boolean: true},
		"experimental-enable-lease-checkpoint":    {gate: "LeaseCheckpoint", boolean: true},
		"experimental-initial-corrupt-check":      {gate: "InitialCorruptCheck", boolean: true},
		"experimental-set-member-localaddr":       {gate: "SetMemberLocalAddr", boolean: true},

		// The gates that replace these have no effect in quoin.
		"experimental-enable-lease-checkpoint-persist":   {boolean: true},
		"experimental-stop-grpc-service-on-defrag":       {boolean: true},
		"experimental-txn-mode-write-with-shared-buffer": {boolean: true},
	}
	for _, name := range []string{
		"backend-bbolt-freelist-type", "bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit",
		"compaction-sleep-interval", "corrupt-check-time", "distributed-tracing-address", "distributed-tracing-instance-id",
		"distributed-tracing-sampling-rate", "distributed-tracing-service-name", "downgrade-check-time", "max-learners",
		"snapshot-catchup-entries", "warning-apply-duration", "warning-unary-request-duration", "watch-progress-notify-interval",
	} {
		all["experimental-"+name] = rule{flag: name}
	}
	for _, name := range []string{"enable-distributed-tracing", "memory-mlock", "peer-skip-client-san-verification"} {
		all["experimental-"+name] = rule{flag: name, boolean: true}
	}
	return all
}()

// values has the values that current flags no longer accept. Each is ignored in favor of the default.
var values = map[string]struct{ old, current string }{
	"logger":             {"capnslog", "zap"},
	"v2-deprecation":     {"not-yet", "write-only"},
	"discovery-fallback": {"proxy", "exit"},
}

// currentValueOfOld returns the value that takes the place of a flag's old value.
func currentValueOfOld(name string) string { return values[name].current }

// oldNames returns the flag names of all old settings, sorted.
func oldNames() []string { return slices.Sorted(maps.Keys(rules)) }
