package diagnosis

import (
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

// reportRepairing never suggests restarting or removing the member. That would not help, and its files may be needed.
func (an *analyzer) reportRepairing(m *Member) {
	step := "It returns on its own. Check its disk; its server log names the damaged file."
	if strings.Contains(m.Trouble, ": waiting for ") {
		step = "Keep its data directory, and start any member that is down. Its server log has the details."
	}
	an.addReason(Degraded, "%s is repairing disk damage%s. %s", m.name(), strings.TrimPrefix(m.Trouble, rpctypes.RepairingText), step)
}
