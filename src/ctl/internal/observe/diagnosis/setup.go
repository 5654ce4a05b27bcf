package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/term"
)

// Setup has the settings of a member that advice depends on. URLs and paths are withheld unless the user is logged in.
type Setup struct {
	// Automatic means --initial-cluster-state=auto.
	Automatic bool `json:"automatic"`
	// Moved means that the member is at PeerURLs and ClientURLs, and no longer at its peer URLs in the member list.
	Moved      bool     `json:"moved"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls"`
	DataDir    string   `json:"data_dir"`
	WALDir     string   `json:"wal_dir"`
}

func (m *Member) setup() *Setup { return cmp.Or(m.Setup, &Setup{}) }

// Moved reports whether the member list has outdated peer URLs for the member. Its own report may lag behind an update.
func (m *Member) Moved() bool {
	s := m.setup()
	return s.Moved && !slices.ContainsFunc(s.PeerURLs, func(u string) bool { return slices.Contains(m.Listed.GetPeerURLs(), u) })
}

func (f Facts) automatic() bool {
	return slices.ContainsFunc(f.observers(), func(m Member) bool { return m.setup().Automatic || m.waiting() })
}

func (f Facts) moved() []Member {
	return slices.DeleteFunc(slices.Clone(f.observers()), func(m Member) bool { return !m.Moved() })
}

// recoverCommand returns the command that forces a new cluster from m, and where to run it. m is nil if the best survivor is unknown.
func (f Facts) recoverCommand(m *Member) string {
	s, where := &Setup{}, "the one with the most recent data"
	if m != nil {
		s, where = m.setup(), m.name()+", which has the most data"
	} else if slices.ContainsFunc(f.observers(), func(m Member) bool { return m.setup().WALDir != "" }) {
		s.WALDir = "WAL_DIR"
	}
	return f.recoverLine(s) + " on " + where
}

func (f Facts) recoverLine(s *Setup) string {
	command := "quoinutl recover --data-dir " + term.Word(cmp.Or(s.DataDir, "DATA_DIR"))
	if s.WALDir != "" {
		command += " --wal-dir " + term.Word(s.WALDir)
	}
	if f.automatic() {
		command += " --pause"
	}
	return "`" + command + "`"
}

// recoverAdvice continues a sentence with the steps that force a new cluster from a survivor, which may be nil.
func (f Facts) recoverAdvice(survivor *Member) string {
	if f.automatic() {
		return "run " + f.recoverCommand(survivor) + ". The others then join it."
	}
	return "stop the surviving members and run " + f.recoverCommand(survivor) +
		". Like --force-new-cluster, it makes that member a cluster of its own. It also raises the revision, and prints the next steps."
}

// checkMoves reports the members that have moved, if there is a quorum to update the member list. Otherwise see movedAdvice.
func (an *analyzer) checkMoves() {
	if an.facts.Read != "" {
		return
	}
	for _, m := range an.facts.moved() {
		an.addReason(Degraded, "%s is no longer at %s, its peer URL in the member list. Restore that address, or %s.",
			m.name(), strings.Join(m.Listed.GetPeerURLs(), ","), an.updateStep(&m, an.command))
	}
}

// updateStep continues a sentence with how to correct the member list. It never suggests giving up TLS.
func (an *analyzer) updateStep(m *Member, command func(...string) string) string {
	plaintext := func(u string) bool { return strings.HasPrefix(u, "http:") }
	if slices.ContainsFunc(m.Setup.PeerURLs, plaintext) && !slices.ContainsFunc(m.Listed.GetPeerURLs(), plaintext) {
		return "correct its peer URL settings, which have lost https://, and check again"
	}
	return "run " + command("member", "update", an.facts.argument(m), "--peer-urls="+strings.Join(m.Setup.PeerURLs, ","))
}

// movedAdvice leads out of an outage in which voting members have moved. Otherwise it returns "". best may be nil.
func (an *analyzer) movedAdvice(voters int, best *Member) string {
	f := an.facts
	moved := slices.DeleteFunc(f.moved(), func(m Member) bool { return m.Listed.GetIsLearner() })
	if len(moved) == 0 || voters == 1 || f.seesOtherCluster() {
		return ""
	}
	var names []string
	for _, m := range moved {
		names = append(names, f.observerName(&m))
	}
	text := fmt.Sprintf("%s %s moved, but the member list has the old peer URLs, and cannot be updated without a quorum. ",
		strings.Join(names, ", "), plural(len(names), "has", "have"))
	if voters-len(moved) > voters/2 {
		return text + "If other members have moved too, list their new addresses in --endpoints. " + startMembers + " " + onlyIfLost + f.recoverAdvice(best)
	}
	text += "If you can, restore the old addresses, and move one member at a time. Otherwise "
	if best == nil {
		return text + f.recoverAdvice(nil) + " Afterward, check the status again for the `member update` command."
	}
	return text + an.rebuildSteps(best)
}

// rebuildSteps continues a sentence with the steps that rebuild the cluster from best, at the members' present addresses.
func (an *analyzer) rebuildSteps(best *Member) string {
	f := an.facts
	command := func(args ...string) string { return an.commandAt(best.Endpoint, true, args...) }
	text := "run " + f.recoverCommand(best) + ". To lose no write, compare the members as it describes before you confirm."
	if !f.automatic() {
		text = "stop all members, and " + text + " Start only the recovered member."
	}
	if best.Moved() {
		text += " Then " + an.updateStep(best, command) + "."
	}
	if f.automatic() {
		return text + " The others then join it."
	}
	var additions []string
	for _, m := range f.Members {
		peers, clients := m.Listed.GetPeerURLs(), m.Listed.GetClientURLs()
		if m.Moved() {
			peers, clients = m.Setup.PeerURLs, m.Setup.ClientURLs
		}
		if m.Listed.GetID() != best.Listed.GetID() && m.Status != nil && !m.Listed.GetIsLearner() {
			additions = append(additions,
				command("member", "replace", m.name(), "--peer-urls="+strings.Join(peers, ","), "--client-urls="+strings.Join(clients, ",")))
		}
	}
	if len(additions) > 0 {
		text += " Add the others with " + strings.Join(additions, ", then ") + "."
	}
	return text
}
