package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/human"
)

// Outvoted lists the repairs in which a member has replaced data that a majority had outvoted.
type Outvoted []struct {
	Time time.Time
	// Dir has the old files, on the member's host. Bytes is their size, or 0 if they were deleted.
	Dir   string
	Bytes uint64
}

// Repairing reports whether the member responded that it is repairing disk damage or replacing outvoted data. It then has no Status, and
// Trouble gives the progress.
func (m *Member) Repairing() bool {
	return m.Status == nil && (strings.HasPrefix(m.Trouble, rpctypes.RepairingText) || strings.HasPrefix(m.Trouble, rpctypes.OutvotedText))
}

// waiting reports whether the member responded that it waits for its place in the cluster. Trouble says why, and what to do.
func (m *Member) waiting() bool {
	return m.Status == nil && strings.HasPrefix(m.Trouble, rpctypes.WaitingText) && !m.Repairing()
}

func (an *analyzer) reportWaiting(m *Member) {
	an.addReason(Degraded, "%s is waiting to start%s.", m.name(), strings.TrimPrefix(m.Trouble, rpctypes.WaitingText))
}

// awaitsPeers reports whether a text says that a repair needs another member.
func awaitsPeers(text string) bool {
	return (strings.Contains(text, rpctypes.RepairingText) || strings.Contains(text, rpctypes.OutvotedText)) &&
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
	finding, prefix := "is repairing disk damage", rpctypes.RepairingText
	step := "It returns on its own. Check its disk; its server log names the damaged file."
	if strings.HasPrefix(m.Trouble, rpctypes.OutvotedText) {
		finding, prefix = "was outvoted by a majority, and is replacing its data", rpctypes.OutvotedText
		step = "It returns on its own, and keeps its old files. Check the status again for the next steps."
	}
	switch {
	case strings.Contains(m.Trouble, ": waiting for free disk space"):
		step = "Free space on its volume, or enlarge it. Its server log has the details."
	case strings.Contains(m.Trouble, ": waiting for "):
		step = "Keep its data directory, and start any member that is down. Its server log has the details."
	}
	an.addReason(Degraded, "%s %s%s. %s", m.name(), finding, strings.TrimPrefix(m.Trouble, prefix), step)
}

// checkOutvoted reports data that a member has given up. No vote can always tell who is right, so an operator must look at it.
func (an *analyzer) checkOutvoted(m *Member) {
	if m.Outvoted == nil {
		return
	}
	var b strings.Builder
	for _, o := range *m.Outvoted {
		fmt.Fprintf(&b, "%s was outvoted or disputed, and replaced its data at %s. ", m.name(), o.Time.UTC().Format(time.RFC3339))
		if o.Bytes == 0 {
			b.WriteString("Its old files are no longer there. ")
		} else {
			fmt.Fprintf(&b, "It keeps its old files (%s); to list the keys that differ, run %s on its host. ",
				human.Bytes(o.Bytes), an.command("member", "diff", o.Dir))
		}
	}
	an.addReason(Degraded, "%sIf its old data was right, write the correct values back. Then run %s.",
		b.String(), an.command("member", "acknowledge", an.facts.argument(m)))
}
