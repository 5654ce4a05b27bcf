package diagnosis

import (
	"slices"
	"strings"

	"quoin.dev/api/rpctypes"
)

// Repairing reports whether the member responded that it is repairing disk damage. It then has no Status, and Trouble gives the progress.
func (m *Member) Repairing() bool {
	return m.Status == nil && strings.HasPrefix(m.Trouble, rpctypes.RepairingText)
}

// waiting reports whether the member responded that it waits for its place in the cluster. Trouble says why, and what to do.
func (m *Member) waiting() bool {
	return m.Status == nil && strings.HasPrefix(m.Trouble, rpctypes.WaitingText)
}

func (an *analyzer) reportWaiting(m *Member) {
	an.addReason(Degraded, "%s is waiting to start%s.", m.name(), strings.TrimPrefix(m.Trouble, rpctypes.WaitingText))
}

// awaitsPeers reports whether a text says that a repair needs another member.
func awaitsPeers(text string) bool {
	return strings.Contains(text, rpctypes.RepairingText) &&
		(strings.Contains(text, ": waiting for a quorum") || strings.Contains(text, ": waiting for a healthy peer"))
}

// salvageAdvice is the way out if no member's files are intact. The paths are unknown, since a repairing member tells them to no client.
const salvageAdvice = "If all members are up and still wait after a minute, stop them and run " +
	"`quoinutl salvage --data-dir DATA_DIR --output-dir DATA_DIR.salvaged` on each; their server logs have the exact command. " +
	"Continue with the one that has lost the least, as its report describes."

// stuckRepairAdvice says what to do if all voters are up and repairs leave them without a quorum. It returns "" in other cases.
func (an *analyzer) stuckRepairAdvice() string {
	r := an.report
	if an.reachable < r.Voters || an.eligible >= r.Quorum || !slices.ContainsFunc(r.Members, func(m Line) bool { return awaitsPeers(m.Trouble) }) {
		return ""
	}
	survivors := slices.DeleteFunc(slices.Clone(r.Members), func(m Line) bool {
		return m.Status == nil || m.diverged() || m.rejoining() && m.Status.GetHeader().GetRevision() <= 1
	})
	if len(survivors) == 0 {
		return salvageAdvice
	}
	return "The members are waiting for each other. If that lasts for a minute, " + an.facts.recoverAdvice(&furthest(survivors).Member) +
		" Keep the damaged data directories: they may hold later writes, which `quoinutl salvage` can read."
}

// reportRepairing never suggests restarting or removing the member. That would not help, and its files may be needed.
func (an *analyzer) reportRepairing(m *Member) {
	step := "It returns on its own. Check its disk; its server log names the damaged file."
	if strings.Contains(m.Trouble, ": waiting for ") {
		step = "Keep its data directory, and start any member that is down. Its server log has the details."
	}
	an.addReason(Degraded, "%s is repairing disk damage%s. %s", m.name(), strings.TrimPrefix(m.Trouble, rpctypes.RepairingText), step)
}
