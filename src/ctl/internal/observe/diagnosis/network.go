package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Network is what is known about a member's peer connections.
type Network struct {
	// Links has one element for each other member. It is empty if the member does not report them.
	Links []Link
	// Expired lists the member's peer certificates and CAs that have expired.
	Expired []Certificate
}

// Link is a member's connection to a peer.
type Link struct {
	Peer      uint64
	Connected bool
	// Stalled means that the peer is connected, but has reported a stalled disk or has stopped reporting.
	Stalled bool
	// Cause is the class of the last error, such as "refused", and Error its text. Either is "" if it is unknown.
	Cause, Error string
	DownFor      time.Duration
}

// Certificate is a certificate of a peer port.
type Certificate struct {
	// File is its path on the member, or "" if that is unknown.
	File     string
	NotAfter time.Time
	IsCA     bool
}

// A class describes one Cause.
type class struct {
	// text stands in for the error if the member withheld it.
	text, step string
	// responds means that a process has accepted the connection.
	responds bool
}

const (
	replaceCertificate = "Members load a replaced file without a restart."
	expiryLayout       = "2006-01-02 at 15:04 MST"
	checkBothLogs      = "Check the server logs of both members."
)

var classes = map[string]class{
	"certificate-expired": {"a peer certificate has expired or is not yet valid",
		"Replace the certificate (--peer-cert-file) or CA that has expired, or correct the members' clocks. " + replaceCertificate, true},
	"certificate-untrusted": {"the peer's certificate is signed by an unknown CA",
		"Add the CA that signed it to --peer-trusted-ca-file, or replace the peer's --peer-cert-file. " + replaceCertificate, true},
	"certificate-name": {"the peer's certificate is not valid for its peer URL",
		"Issue a peer certificate whose SANs include the host of that member's peer URL. " + replaceCertificate, true},
	"certificate-rejected": {"the peer rejects the member's certificate",
		"Check the connecting member's --peer-cert-file against the other's --peer-trusted-ca-file, --peer-crl-file and --peer-cert-allowed-cn. " +
			"It needs the extended key usage clientAuth. The rejecting member's server log has the reason.", true},
	"certificate-not-allowed": {"the name in the peer's certificate is not allowed",
		"Issue a peer certificate that --peer-cert-allowed-cn and --peer-cert-allowed-hostname accept. " + replaceCertificate, true},
	"tls": {"the TLS handshake fails",
		"Compare the members' peer certificates and TLS settings. A peer certificate needs the usages serverAuth and clientAuth. " + checkBothLogs, true},
	"scheme": {"only one side uses TLS",
		"Use the same scheme, http or https, in that member's --listen-peer-urls and in its peer URL in the member list.", true},
	"other-cluster": {"the peer belongs to another cluster",
		"Check which process listens at the peer URL, and its --data-dir, --initial-cluster and --initial-cluster-token.", true},
	"other-member": {"another member responds at the peer URL", "Check DNS, and the peer URLs in the member list.", true},
	"unknown-sender": {"the peer does not have the member in its member list",
		"Unless the peer is still catching up, check which process listens at the peer URL, and its --name.", true},
	"version": {"their versions are incompatible", "Run versions that are at most one minor release apart.", true},
	"closed": {"the peer closes the connection",
		"Check its server log for a rejected certificate or address, the scheme of its peer URL, and any proxy between them.", false},
	"dns":     {"the host name does not resolve", "Check DNS on the members' hosts, and the peer URL in the member list.", false},
	"refused": {"connection refused", "Check that --listen-peer-urls covers the peer URL in the member list, and the firewall.", false},
	"timeout": {"the peer does not respond", "Check the network and the firewall between them, and the peer URL in the member list.", false},
}

// A sighting is a link, with the member that reported it.
type sighting struct {
	Link
	from     string
	reporter *Member
}

func (l Link) class() class {
	return cmp.Or(classes[l.Cause], class{text: "the connection fails", step: checkBothLogs})
}

func (l Link) describe() string { return cmp.Or(l.Error, l.class().text) }

func (l Link) describeDuration() string {
	if l.DownFor < time.Second {
		return ""
	}
	return fmt.Sprintf(" (for %s)", l.DownFor.Round(time.Second))
}

// observers returns the members that may have a Network.
func (f Facts) observers() []Member {
	if len(f.Members) > 0 {
		return f.Members
	}
	return f.Leaderless
}

func (f Facts) sightings() (all []sighting) {
	observers := f.observers()
	for i := range observers {
		if m := &observers[i]; m.Network != nil {
			for _, l := range m.Network.Links {
				all = append(all, sighting{l, f.observerName(m), m})
			}
		}
	}
	return all
}

// linksTo returns the other members' links to a member. It omits those that are down for an unknown reason.
func (f Facts) linksTo(id uint64) (connected, failed []sighting) {
	for _, l := range f.sightings() {
		switch {
		case l.Peer != id:
		case l.Connected:
			connected = append(connected, l)
		case l.Cause != "":
			failed = append(failed, l)
		}
	}
	return connected, failed
}

// seenRunning reports whether a process responds to other members at a member's peer URL, and may be that member.
func (f Facts) seenRunning(id uint64) bool {
	connected, failed := f.linksTo(id)
	return len(connected) > 0 || slices.ContainsFunc(failed, func(l sighting) bool {
		return l.class().responds && l.Cause != "other-cluster" && l.Cause != "other-member"
	})
}

// connected reports whether a member that did not respond is known to be up: the cluster has a quorum, and the other members are
// connected to it and have no complaint about a peer.
func (f Facts) connected(m *Member) bool {
	up, failed := f.linksTo(m.Listed.GetID())
	excluded := len(f.reporters(peerDiffersText))+len(f.reporters(peerLostText)) > 0
	if f.Read != "" || len(up) == 0 || len(failed) > 0 || excluded {
		return false
	}
	// The connections to a member that has just frozen stay open for some seconds. It counts only if the quorum needs a silent member.
	voters := slices.DeleteFunc(slices.Clone(f.Members), func(m Member) bool { return m.Listed.GetIsLearner() })
	others := slices.DeleteFunc(slices.Clone(voters), func(m Member) bool { return m.silent() })
	return !m.silent() || len(others) <= len(voters)/2
}

// stalled reports whether no quorum can rely on a member that works. For one that could not be checked, its peers tell.
func (f Facts) stalled(m *Member) bool {
	up, _ := f.linksTo(m.Listed.GetID())
	return m.Stalled() || m.Status == nil && slices.ContainsFunc(up, func(l sighting) bool { return l.Stalled })
}

// SeenWorking reports whether a peer is connected to a member, and none reports it as stalled.
func (f Facts) SeenWorking(m *Member) bool {
	up, _ := f.linksTo(m.Listed.GetID())
	return len(up) > 0 && !f.stalled(m)
}

// silent reports whether the request to a member timed out.
func (m *Member) silent() bool {
	timeouts := []string{"deadline exceeded", "no response", "timed out", "i/o timeout", "does not respond"}
	return slices.ContainsFunc(timeouts, func(text string) bool { return strings.Contains(m.Trouble, text) })
}

// seesOtherCluster reports whether another cluster responds at a peer URL. It may be the successor of this one, restored from a
// backup, so forcing a new cluster must not be suggested.
func (f Facts) seesOtherCluster() bool {
	return slices.ContainsFunc(f.sightings(), func(l sighting) bool { return l.Cause == "other-cluster" })
}

// checkNetwork reports expired peer certificates and failing peer connections. Without a quorum they come first, as the likely cause.
func (an *analyzer) checkNetwork() {
	level := Degraded
	if an.facts.Read != "" {
		level = Unavailable
	}
	byCause := map[string][]sighting{}
	var causes []string
	for _, l := range an.facts.sightings() {
		if an.needsFinding(l) {
			if byCause[l.Cause] == nil {
				causes = append(causes, l.Cause)
			}
			byCause[l.Cause] = append(byCause[l.Cause], l)
		}
	}
	// Members that have lost data reject each other too, and only a login shows that.
	mayBeExcluded := len(an.facts.Members) == 0 && slices.Equal(causes, []string{"other"})
	an.explained = len(causes) > 0 && !mayBeExcluded || len(an.facts.moved()) > 0
	expired := an.checkCertificates(level, byCause["certificate-expired"] != nil)
	for _, cause := range causes {
		for _, group := range an.facts.groupLinks(byCause[cause]) {
			step := " " + group[0].class().step
			if cause == "certificate-expired" && expired {
				step = ""
			}
			an.addReason(level, "%s: %s.%s%s", an.facts.describeLinks(group), group[0].describe(), step, an.describeUnfitEnds(group))
		}
	}
}

// needsFinding reports whether a link fails for a reason that no other finding gives.
func (an *analyzer) needsFinding(l sighting) bool {
	f := an.facts
	if l.Connected || l.reporter.Excluded() || l.Cause == "other-cluster" && an.hasClusterMismatch() {
		return false
	}
	if l.Cause == "other" && len(f.reporters(peerDiffersText))+len(f.reporters(peerLostText)) > 0 {
		return false
	}
	observers := f.observers()
	i := slices.IndexFunc(observers, func(m Member) bool { return m.Listed.GetID() == l.Peer })
	switch {
	case i >= 0 && observers[i].Moved():
		return false
	case len(f.Members) == 0:
		return l.Cause != "" && (i >= 0 || l.class().responds)
	case i < 0: // the reporter's member list is out of date
		return false
	}
	switch to := &observers[i]; {
	case to.Excluded() || to.Repairing() || to.waiting():
		return false
	case to.Status == nil: // reportDown and reportUnstarted cover a process that does not respond
		return l.class().responds && !to.Displaced
	case l.Cause == "": // the first attempt is pending, which adds nothing to a finding about a missing leader
		return to.Status.Leader != 0 && l.reporter.Status.GetLeader() != 0
	}
	return true
}

// groupLinks returns links as one group if each of their reporters fails to reach each of their peers, and else one group per peer.
func (f Facts) groupLinks(links []sighting) (groups [][]sighting) {
	from, to := f.ends(links)
	both := len(to) - len(except(to, from))
	if len(links) == len(from)*len(to)-both && (both == 0 || both == len(from)) {
		return [][]sighting{links}
	}
	for _, name := range to {
		groups = append(groups, slices.DeleteFunc(slices.Clone(links), func(l sighting) bool { return f.peerName(l.Peer) != name }))
	}
	return groups
}

// ends returns the names of the reporters and of the peers of some links.
func (f Facts) ends(links []sighting) (from, to []string) {
	for _, l := range links {
		from, to = append(from, l.from), append(to, f.peerName(l.Peer))
	}
	slices.Sort(from)
	slices.Sort(to)
	return slices.Compact(from), slices.Compact(to)
}

func (f Facts) describeLinks(links []sighting) string {
	from, to := f.ends(links)
	others := except(to, from)
	var ports []string
	if len(others) < len(to) {
		ports = append(ports, "each other's peer ports")
	}
	if len(others) > 0 {
		ports = append(ports, fmt.Sprintf("the peer %s of %s", plural(len(others), "port", "ports"), strings.Join(others, ", ")))
	}
	return strings.Join(from, ", ") + " cannot connect to " + strings.Join(ports, " or to ")
}

func except(names, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(unwanted, name) })
}

// checkCertificates reports whether it has found expired certificates. An expired CA counts only if connections fail for that
// reason, since a bundle may still have an old CA next to the current one.
func (an *analyzer) checkCertificates(level Verdict, connectionsFail bool) (found bool) {
	var certificates []Certificate
	holders := map[Certificate][]string{}
	for _, m := range an.facts.observers() {
		if m.Network == nil {
			continue
		}
		for _, c := range m.Network.Expired {
			if c.IsCA && !connectionsFail {
				continue
			}
			if holders[c] == nil {
				certificates = append(certificates, c)
			}
			holders[c] = append(holders[c], an.facts.observerName(&m))
			an.explained = an.explained || m.Status.GetLeader() == 0
		}
	}
	for _, c := range certificates {
		kind := "certificate"
		if c.IsCA {
			kind = "CA certificate"
		}
		an.addReason(level, "The peer %s of %s expired on %s, so new peer connections fail. Replace %s. %s", kind, strings.Join(holders[c], ", "),
			c.NotAfter.UTC().Format(expiryLayout), cmp.Or(c.File, "the file in --peer-cert-file"), replaceCertificate)
	}
	return len(certificates) > 0
}
