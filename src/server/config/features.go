package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"quoin.dev/pkg/input"
)

// The feature gates of etcd 3.7.
const (
	FeatureCompactHashCheck             = "CompactHashCheck"
	FeatureFastLeaseKeepAlive           = "FastLeaseKeepAlive"
	FeatureInitialCorruptCheck          = "InitialCorruptCheck"
	FeatureLeaseCheckpoint              = "LeaseCheckpoint"
	FeatureLeaseCheckpointPersist       = "LeaseCheckpointPersist"
	FeaturePriorityRequest              = "PriorityRequest"
	FeatureSetMemberLocalAddr           = "SetMemberLocalAddr"
	FeatureStopGRPCServiceOnDefrag      = "StopGRPCServiceOnDefrag"
	FeatureTxnModeWriteWithSharedBuffer = "TxnModeWriteWithSharedBuffer"
)

// FeatureRedirectClients is quoin's own gate. It makes a member that cannot serve a request send the client to another member.
const FeatureRedirectClients = "RedirectClients"

// FeatureApplyBeforeSync is quoin's own gate. It lets a member apply committed entries before its own disk has synced them.
const FeatureApplyBeforeSync = "ApplyBeforeSync"

// FeatureLeaderHandover is quoin's own gate. It lets a leader that is late, or cannot reach a voter, hand over to a better one.
const FeatureLeaderHandover = "LeaderHandover"

// FeatureHideLeaderChanges is quoin's own gate. It lets a member replace a failed leader early, and hold or retry the requests that
// would fail meanwhile. Without it clients get the errors of etcd, which is for testing them.
const FeatureHideLeaderChanges = "HideLeaderChanges"

// beta lists every gate; the beta ones are on by default, the alpha ones off.
var beta = map[string]bool{
	FeatureApplyBeforeSync:              true,
	FeatureCompactHashCheck:             false,
	FeatureFastLeaseKeepAlive:           true,
	FeatureHideLeaderChanges:            true,
	FeatureInitialCorruptCheck:          false,
	FeatureLeaderHandover:               true,
	FeatureLeaseCheckpoint:              false,
	FeatureLeaseCheckpointPersist:       false,
	FeaturePriorityRequest:              false,
	FeatureRedirectClients:              true,
	FeatureSetMemberLocalAddr:           false,
	FeatureStopGRPCServiceOnDefrag:      false,
	FeatureTxnModeWriteWithSharedBuffer: true,
}

// alphaOnByDefault are etcd's alpha gates that quoin enables by default, because the features cost little here.
var alphaOnByDefault = map[string]bool{
	FeatureCompactHashCheck:    true,
	FeatureInitialCorruptCheck: true,
	FeaturePriorityRequest:     true,
}

// fixed lists the gates that have no effect in quoin, with the reason. Setting the opposite value causes a startup warning.
var fixed = map[string]struct {
	on  bool
	why string
}{
	FeatureFastLeaseKeepAlive:           {true, "lease keepalives always use the fast path"},
	FeaturePriorityRequest:              {true, "lease revocations always have priority"},
	FeatureStopGRPCServiceOnDefrag:      {false, "requests are always served during defragmentation"},
	FeatureTxnModeWriteWithSharedBuffer: {true, "reads in a transaction always use the shared buffer"},
}

// Features are the gates that the operator set, by name; the rest have their defaults. It is the value of
// --feature-gates: "A=true,B=false", where AllAlpha and AllBeta set a whole stage.
type Features map[string]bool

// Enabled tells whether the gate is on.
func (f Features) Enabled(name string) bool {
	if v, ok := f[name]; ok {
		return v
	}
	return beta[name] || alphaOnByDefault[name]
}

// PlainFailover reports whether FeatureHideLeaderChanges is off.
func (f Features) PlainFailover() bool { return !f.Enabled(FeatureHideLeaderChanges) }

// String lists the gates that were set, in alphabetical order.
func (f Features) String() string {
	parts := make([]string, 0, len(f))
	for _, name := range slices.Sorted(maps.Keys(f)) {
		parts = append(parts, name+"="+strconv.FormatBool(f[name]))
	}
	return strings.Join(parts, ",")
}

// Set parses the flag value. An individual gate overrides AllAlpha and AllBeta, regardless of order. A repeated flag adds to the
// earlier ones, so a stage sets only the gates that are not set yet.
func (f *Features) Set(s string) error {
	named, stages := Features{}, Features{}
	for part := range strings.SplitSeq(s, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		name, raw, ok := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		if !ok {
			return fmt.Errorf("missing bool value for %s", name)
		}
		on, err := input.Bool(strings.TrimSpace(raw))
		if err != nil {
			return fmt.Errorf("invalid value of %s=%s, err: %w", name, raw, err)
		}
		fold(&name, append(slices.Sorted(maps.Keys(beta)), "AllAlpha", "AllBeta"))
		if name == "AllAlpha" || name == "AllBeta" {
			for gate, isBeta := range beta {
				if isBeta == (name == "AllBeta") && gate != FeatureHideLeaderChanges { // Only a test of clients wants that off.
					stages[gate] = on
				}
			}
			continue
		}
		if _, known := beta[name]; !known {
			return fmt.Errorf("unrecognized feature gate: %s; expected one of %s", name, strings.Join(slices.Sorted(maps.Keys(beta)), ", "))
		}
		named[name] = on
	}
	maps.Copy(stages, *f)
	maps.Copy(stages, named)
	*f = stages
	return nil
}

// Gate is a feature gate with its stage, ALPHA or BETA.
type Gate struct {
	Name, Stage string
	On          bool
}

// Gates lists every gate, including AllAlpha and AllBeta. Those two are on if the operator enabled every gate of their stage.
func (f Features) Gates() []Gate {
	gates := []Gate{{"AllAlpha", "ALPHA", true}, {"AllBeta", "BETA", true}}
	for _, name := range slices.Sorted(maps.Keys(beta)) {
		all := &gates[0]
		if beta[name] {
			all = &gates[1]
		}
		all.On = all.On && f[name]
		gates = append(gates, Gate{name, all.Stage, f.Enabled(name)})
	}
	return gates
}

// validate considers only explicitly set gates, not defaults. As in etcd, it rejects a gate that is enabled without the gate it
// depends on.
func (f Features) validate() error {
	if f[FeatureLeaseCheckpointPersist] && !f[FeatureLeaseCheckpoint] {
		return fmt.Errorf("--feature-gates: enabling feature gate %s requires enabling feature gate %s", FeatureLeaseCheckpointPersist, FeatureLeaseCheckpoint)
	}
	return nil
}

// warnFixedGates warns about gate settings that have no effect.
func (c *Config) warnFixedGates() {
	for _, name := range slices.Sorted(maps.Keys(c.Features)) {
		if f, ok := fixed[name]; ok && c.Features[name] != f.on {
			c.warn("feature gate has no effect in quoin", "gate", name, "reason", f.why)
		}
	}
}
