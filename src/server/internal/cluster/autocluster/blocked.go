package autocluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/storage/state/membership"
)

// blocker returns why the cluster is not at the desired size, or "" if it waits for no member.
func blocker(listed []membership.Member, members, candidates []peer) string {
	bySize := map[int][]string{}
	for _, p := range slices.Concat(members, candidates) {
		if p.position >= 0 && p.report != nil && p.report.Name != "" && !p.stopping() {
			bySize[p.report.Size] = append(bySize[p.report.Size], listed[p.position].Name)
		}
	}
	sizes := slices.Sorted(maps.Keys(bySize))
	if len(sizes) > 1 {
		var parts []string
		for _, size := range sizes {
			parts = append(parts, fmt.Sprintf("%d on %s", size, strings.Join(slices.Sorted(slices.Values(bySize[size])), ", ")))
		}
		return "the desired size is " + strings.Join(parts, " but ") + "; write the same size to --cluster-size-file on each"
	}
	if len(sizes) == 0 || sizes[0] == 0 {
		return ""
	}
	shrinks := slices.ContainsFunc(members, func(p peer) bool { return p.position >= sizes[0] })
	var awaited []string
	for position, l := range listed {
		name, i := l.Name, slices.IndexFunc(members, func(p peer) bool { return p.position == position })
		switch wanted := position < sizes[0]; {
		case shrinks && i >= 0 && members[i].is(Running) && members[i].report.Name == "":
			awaited = append(awaited, name+" to run with --initial-cluster-state=auto")
		case wanted && i < 0:
			awaited = append(awaited, name+" to start and join")
		case wanted && (members[i].IsLearner || shrinks && !members[i].up()):
			awaited = append(awaited, name+" to become ready")
		}
	}
	if len(awaited) == 0 {
		return ""
	}
	return fmt.Sprintf("the desired size is %d; waiting for %s", sizes[0], strings.Join(awaited, ", "))
}

// Blocked returns why the cluster is not at the desired size, or "". Only the leader knows.
func (a *Agent) Blocked() string {
	if m := a.attached(); m == nil || m.Leader() != m.Topology.ID {
		return ""
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.blocked.reason
}

// blockage is the result of blocker, and when it began or was last logged.
type blockage struct {
	reason string
	since  time.Time
}

// setBlocked records the reason, and logs one that lasts.
func (a *Agent) setBlocked(reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if reason != a.blocked.reason {
		a.blocked = blockage{reason, time.Now()}
	} else if reason != "" && time.Since(a.blocked.since) >= patience {
		a.Logger.Warn("the cluster is not at the desired size", zap.String("reason", reason))
		a.blocked.since = time.Now()
	}
}
