package config

import (
	"cmp"
	"strconv"
	"strings"

	"quoin.dev/pkg/settingtext"
)

// A removal is a setting of etcd 3.3 to 3.6 that 3.7 lacks. At most one of flag, gate and instead is set.
type removal struct {
	since   string // the first etcd release without it
	flag    string // its new name
	gate    string // the feature gate that replaces it
	instead string // what to do
}

const (
	withoutV2     = "remove it. For clients of the v2 API, run quoin-proxy"
	withoutProxy  = "remove it. If this machine was a proxy, run quoin-proxy instead of a member"
	withDiscovery = "use --initial-cluster, --discovery-srv or --discovery-endpoints instead. A member that has data needs none of them"
)

// renamed lists the flags of etcd 3.7 that had the prefix "experimental-".
var renamed = []string{
	"bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit", "compaction-sleep-interval",
	"corrupt-check-time", "distributed-tracing-address", "distributed-tracing-instance-id", "distributed-tracing-sampling-rate",
	"distributed-tracing-service-name", "downgrade-check-time", "enable-distributed-tracing", "max-learners", "memory-mlock",
	"peer-skip-client-san-verification", "snapshot-catchup-entries", "warning-apply-duration", "warning-unary-request-duration",
	"watch-progress-notify-interval",
}

// removals has all removed settings, by flag name.
var removals = func() map[string]removal {
	all := map[string]removal{
		"ca-file":            {since: "3.4", flag: "trusted-ca-file"},
		"peer-ca-file":       {since: "3.4", flag: "peer-trusted-ca-file"},
		"log-output":         {since: "3.5", flag: "log-outputs"},
		"debug":              {since: "3.5", instead: "remove it. For debug logs, use --log-level=debug"},
		"log-package-levels": {since: "3.5", instead: "remove it, and use --log-level"},

		"enable-v2":                {since: "3.6", instead: withoutV2},
		"experimental-enable-v2v3": {since: "3.6", instead: withoutV2},
		"proxy":                    {since: "3.6", instead: withoutProxy},
		"proxy-dial-timeout":       {since: "3.6"},
		"proxy-failure-wait":       {since: "3.6"},
		"proxy-read-timeout":       {since: "3.6"},
		"proxy-refresh-interval":   {since: "3.6"},
		"proxy-write-timeout":      {since: "3.6"},

		"discovery":       {since: "3.7", instead: withDiscovery},
		"discovery-proxy": {since: "3.7"},

		"experimental-backend-bbolt-freelist-type":       {since: "3.5", flag: "backend-bbolt-freelist-type"},
		"experimental-wait-cluster-ready-timeout":        {since: "3.6"},
		"experimental-snapshot-catch-up-entries":         {since: "3.7", flag: "snapshot-catchup-entries"},
		"experimental-compact-hash-check-enabled":        {since: "3.7", gate: FeatureCompactHashCheck},
		"experimental-enable-lease-checkpoint":           {since: "3.7", gate: FeatureLeaseCheckpoint},
		"experimental-enable-lease-checkpoint-persist":   {since: "3.7", gate: FeatureLeaseCheckpointPersist},
		"experimental-initial-corrupt-check":             {since: "3.7", gate: FeatureInitialCorruptCheck},
		"experimental-set-member-localaddr":              {since: "3.7", gate: FeatureSetMemberLocalAddr},
		"experimental-stop-grpc-service-on-defrag":       {since: "3.7", gate: FeatureStopGRPCServiceOnDefrag},
		"experimental-txn-mode-write-with-shared-buffer": {since: "3.7", gate: FeatureTxnModeWriteWithSharedBuffer},
	}
	for _, name := range renamed {
		all["experimental-"+name] = removal{since: "3.7", flag: name}
	}
	return all
}()

// A syntax is how one source spells a setting.
type syntax struct {
	name   func(flagName string) string
	assign string
}

var (
	asFlag     = syntax{func(name string) string { return "--" + name }, "="}
	asVariable = syntax{EnvName, "="}
	asKey      = syntax{func(name string) string { return name }, ": "}
)

// advice says what to write instead of the removed setting with a value. The value is "" if there is none.
func (r removal) advice(value string, in syntax) string {
	step := cmp.Or(r.instead, "remove it")
	if r.flag != "" {
		step = "use " + setting{value: value}.write(in.name(r.flag), in.assign)
	} else if r.gate != "" {
		step = gateAdvice(r.gate, value, in)
	}
	return "etcd " + r.since + " dropped it: " + step
}

func gateAdvice(gate, value string, in syntax) string {
	on, err := settingtext.Bool(value)
	on = on || err != nil // a flag without a value
	_, isFixed := fixed[gate]
	switch {
	case isFixed || gate == FeatureLeaseCheckpointPersist:
		return "remove it, because it has no effect in quoin"
	case on == (Features{}).Enabled(gate):
		return "remove it, because " + gate + " is " + map[bool]string{true: "on", false: "off"}[on] + " by default"
	}
	return "remove it, and add " + gate + "=" + strconv.FormatBool(on) + " to " + in.name("feature-gates")
}

// flagNameOf returns the flag that a variable would set.
func flagNameOf(variable string) string {
	return strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(variable), "etcd_"), "_", "-")
}
