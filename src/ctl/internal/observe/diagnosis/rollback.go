package diagnosis

import (
	"cmp"
	"fmt"
	"strings"
)

// Software is what a member runs. Fields that cannot be determined are zero.
type Software struct {
	// Implementation is "quoin" or "etcd", and Version is its own release.
	Implementation, Version string
	// ClusterVersion is reported only by releases of quoin that can hold it.
	ClusterVersion string
	// HoldsVersion means that the member keeps the cluster version from rising.
	HoldsVersion bool
}

// String returns, for example, "etcd 3.5.21" or "unknown".
func (s Software) String() string {
	return strings.TrimSpace(cmp.Or(s.Implementation, "unknown") + " " + s.Version)
}

// Rollback is the way back to an etcd that is older than the one that quoin implements.
type Rollback struct {
	// To is the etcd version, such as "3.5", that still starts on the members' data directories.
	To string
	// Held means that only Finalize ends this.
	Held bool
	// Finalize is the command that raises the cluster version, or "" if none is needed.
	Finalize string
	// Advice describes the state and the next step.
	Advice string
}

// checkRollback sets the report's ClusterVersion and Rollback. They never affect the verdict.
func (an *analyzer) checkRollback() {
	r := an.report
	var cluster EtcdVersion
	for _, m := range an.facts.Members {
		// A lagging member may not know yet that the migration was finalized.
		if v := ParseEtcdVersion(m.Software.ClusterVersion); v.Minor > cluster.Minor && !m.Excluded() {
			cluster, r.ClusterVersion = v, m.Software.ClusterVersion
		}
	}
	if !cluster.Before(CurrentEtcdVersion.Minor) || cluster.Before(4) {
		return
	}
	var older, raisers []string
	var held, downgrading bool
	for _, m := range an.facts.Members {
		held, downgrading = held || m.Software.HoldsVersion, downgrading || m.Status.GetDowngradeInfo().GetEnabled()
		switch v := ParseEtcdVersion(m.Status.GetVersion()); {
		case v.Minor == cluster.Minor:
			older = append(older, m.name())
		case v.Minor > cluster.Minor && m.Software.Implementation != "" && m.Software.ClusterVersion == "":
			raisers = append(raisers, m.name())
		}
	}
	back := &Rollback{To: cluster.Series(), Advice: fmt.Sprintf("A rollback to etcd %s is possible", cluster.Series())}
	finalize := an.command("migrate", "finalize")
	if held && !downgrading {
		back.Held, back.Finalize = len(raisers) == 0, strings.Trim(finalize, "`")
	}
	switch {
	case downgrading:
		back.Advice += " once every member has that storage version: a downgrade is in progress."
	case !held:
		back.Advice += " only while a member still runs it. To keep it possible, start the quoin members with --hold-cluster-version."
	case len(raisers) > 0:
		back.Advice += fmt.Sprintf(", but %s would end that as the leader once no member runs etcd %s. Run the current quoin release there.",
			strings.Join(raisers, " or "), back.To)
	case len(older) > 0:
		back.Advice += fmt.Sprintf(" until you finalize. Switch %s to quoin, then run %s.", strings.Join(older, ", "), finalize)
	default:
		back.Advice += fmt.Sprintf(" until you run %s.", finalize)
	}
	r.Rollback = back
}
