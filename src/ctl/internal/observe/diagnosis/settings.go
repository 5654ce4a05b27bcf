package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"quoin.dev/pkg/human"
)

// QuotaSetting is the key of the quota in Restart.Settings. Its value is a number of bytes, and 0 if there is no quota.
const QuotaSetting = "quota-backend-bytes"

// A difference counts as a rolling change if the members with the new value started at least rollingGap after all others, and the
// last of them within rollingWindow.
const (
	rollingGap    = 2 * time.Second
	rollingWindow = 15 * time.Minute
)

// consequences says what a difference in each setting causes.
var consequences = map[string]string{
	QuotaSetting:         "The first member that is full blocks all writes.",
	"auto-compaction":    "The leader's --auto-compaction-mode and --auto-compaction-retention apply, so an election changes how much history is kept.",
	"heartbeat-interval": "A member that expects heartbeats sooner than the leader sends them starts needless elections.",
	"election-timeout":   "An election changes how long a failover takes, and the shortest lease TTL.",
}

// localGates may differ: they describe a host, or only summarize other gates.
var localGates = []string{"AllAlpha", "AllBeta", "SetMemberLocalAddr"}

// checkSettings reports the settings that differ. They never affect the verdict, since only a rolling restart resolves them, and
// that waits for a healthy cluster.
func (an *analyzer) checkSettings() {
	for _, flag := range slices.Sorted(maps.Keys(consequences)) {
		an.compareSetting("--"+flag, consequences[flag], an.facts.Members, func(m Member) string {
			return describeSetting(flag, m.restart().Settings[flag])
		})
	}
	// The gates and their defaults depend on the release.
	releases := map[string][]Member{}
	for _, m := range an.facts.Members {
		releases[m.Software.String()] = append(releases[m.Software.String()], m)
	}
	for _, release := range slices.Sorted(maps.Keys(releases)) {
		an.compareGates(releases[release])
	}
}

func describeSetting(flag, value string) string {
	bytes, err := strconv.ParseUint(value, 10, 64)
	switch {
	case flag != QuotaSetting || err != nil:
		return value
	case bytes == 0:
		return "none"
	}
	return fmt.Sprintf("%d (%s)", bytes, human.Bytes(bytes))
}

func (an *analyzer) compareGates(members []Member) {
	gates := map[string]bool{}
	for _, m := range members {
		maps.Copy(gates, m.restart().Gates)
	}
	for _, gate := range slices.Sorted(maps.Keys(gates)) {
		if slices.Contains(localGates, gate) {
			continue
		}
		an.compareSetting("The feature gate "+gate, "The cluster's behavior depends on which member leads or serves a client.", members,
			func(m Member) string {
				if on, known := m.restart().Gates[gate]; known {
					return strconv.FormatBool(on)
				}
				return ""
			})
	}
}

// compareSetting ignores the members for which value returns "".
func (an *analyzer) compareSetting(name, consequence string, members []Member, value func(Member) string) {
	known := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return value(m) == "" })
	if !slices.ContainsFunc(known, func(m Member) bool { return value(m) != value(known[0]) }) {
		return
	}
	difference := fmt.Sprintf("%s differs between members (%s)", name, describeGroups(known, value))
	if isRolling(known, value, an.facts.Now) {
		an.addNote(difference + "; if a rolling change is in progress, complete it")
		return
	}
	an.addReason(Healthy, "%s. %s Set the same value on all members, and restart them one at a time.", difference, consequence)
}

// isRolling reports whether the order in which the members started explains their different values.
func isRolling(members []Member, value func(Member) string, now time.Time) bool {
	byStart := slices.SortedFunc(slices.Values(members), func(a, b Member) int { return a.restart().Started.Compare(b.restart().Started) })
	last := byStart[len(byStart)-1]
	first := slices.IndexFunc(byStart, func(m Member) bool { return value(m) == value(last) })
	if first == 0 || slices.ContainsFunc(byStart[first:], func(m Member) bool { return value(m) != value(last) }) {
		return false
	}
	gap := byStart[first].restart().Started.Sub(byStart[first-1].restart().Started)
	return gap >= rollingGap && now.Sub(last.restart().Started) < rollingWindow
}
