package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file reports what works now, but fails once the open connections are lost or the files are loaded again.

// A certificate expires soon if less than expiryWarning and less than 1/expiryShare of its lifetime are left. Tools that renew
// short-lived certificates do so earlier: SPIRE after half of the lifetime, cert-manager after two thirds, Vault Agent after about 90%.
const (
	expiryWarning = 7 * 24 * time.Hour
	expiryShare   = 20
)

// Restart is what a member's next restart would meet. etcd and older versions of quoin reveal only a part of it.
type Restart struct {
	// Unusable says for "client" and "peer" why the port's TLS files cannot be loaded. The reason is "" unless the user is root.
	Unusable map[string]string
	// Lifetimes has the certificate that expires first in each chain that the member presents.
	Lifetimes []Lifetime
	// UntrustedConnections counts the client connections whose certificates the CA file would now refuse. UntrustedClients
	// describes some of them to root.
	UntrustedConnections int               `json:"untrusted_connections"`
	UntrustedClients     []UntrustedClient `json:"untrusted_clients"`
	// Dials has the member's new connections to the listed URLs of its peers.
	Dials []Dial
	// Settings has the known values of the settings that all members should share, by flag. Gates has the feature gates.
	Settings map[string]string
	Gates    map[string]bool `json:"-"`
	// Started is when the process started, or zero.
	Started time.Time `json:"-"`
	// ClientURLTrouble says why the member, which was queried elsewhere, does not respond at its own client URLs.
	ClientURLTrouble string `json:"-"`
	// PeerURLTrouble says why status cannot connect to its peer URLs, although it can to most others.
	PeerURLTrouble string `json:"-"`
	// Trouble says why the member did not run its check.
	Trouble string `json:"-"`
}

// Lifetime is the validity period of a certificate. Use is "client" or "peer". File is "" if it is unknown.
type Lifetime struct {
	Use, File string
	IsCA      bool      `json:"is_ca"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// UntrustedClient is a client certificate, with the host of one of its connections.
type UntrustedClient struct{ Subject, Issuer, Host string }

// Dial is the result of a new connection to a peer URL. Cause and Error are as in a Link, and "" after a success.
type Dial struct {
	Peer              uint64
	URL, Cause, Error string
}

func (m *Member) restart() *Restart { return cmp.Or(m.Restart, &Restart{}) }

// checkRestart adds the findings about the next restart. None of them needs a restart to be resolved, unless it says so.
func (an *analyzer) checkRestart() {
	an.checkDials()
	an.checkLifetimes()
	for i := range an.facts.Members {
		m := &an.facts.Members[i]
		r := m.restart()
		for _, port := range slices.Sorted(maps.Keys(r.Unusable)) {
			an.addReason(Degraded, "%s would not start again, because its %s TLS files cannot be loaded: %s. It still uses the previous ones. "+
				"Correct the files before you restart it.", m.name(), port, cmp.Or(r.Unusable[port], "`quoin --check-config` on its host says why"))
		}
		if r.ClientURLTrouble != "" {
			an.addReason(Degraded, "%s responds at %s, but not at its advertised client URL %s. %s", m.name(), m.Endpoint, r.ClientURLTrouble,
				clientURLAdvice(r.ClientURLTrouble))
		}
		if r.PeerURLTrouble != "" {
			an.addReason(Degraded, "%s does not respond at its listed peer URL %s. The other members do at theirs, so it may not rejoin "+
				"after a restart. %s", m.name(), r.PeerURLTrouble, an.peerURLAdvice(m))
		}
		if r.Trouble != "" {
			an.addNote(fmt.Sprintf("%s did not check its certificates and peer URLs (%s)", m.name(), r.Trouble))
		}
		an.checkClients(m)
	}
	an.checkSettings()
}

func clientURLAdvice(trouble string) string {
	if strings.Contains(trouble, "certificate") {
		return checkCertificate
	}
	return checkClientURLs
}

func (an *analyzer) peerURLAdvice(m *Member) string {
	return fmt.Sprintf("If it is moving there, restart it with its new settings first. Otherwise check its --listen-peer-urls, DNS and "+
		"the firewall, or correct the URL with %s.", an.command("member", "update", an.facts.argument(m), "--peer-urls=URL"))
}

// checkDials reports each peer URL once for each cause, with the members that fail to connect to it.
func (an *analyzer) checkDials() {
	for i := range an.facts.Members {
		to := &an.facts.Members[i]
		if to.Moved() { // checkMoves reports it
			continue
		}
		for _, url := range to.Listed.GetPeerURLs() {
			failures, reached := an.facts.dialsTo(to, url)
			for _, cause := range slices.Sorted(maps.Keys(failures)) {
				an.reportDials(to, url, failures[cause], reached)
			}
		}
	}
}

// dialsTo returns the failed new connections to one URL of a member by cause, and whether any has succeeded.
func (f Facts) dialsTo(to *Member, url string) (failures map[string][]sighting, reached bool) {
	failures = map[string][]sighting{}
	for i := range f.Members {
		from := &f.Members[i]
		for _, d := range from.restart().Dials {
			switch {
			case d.Peer != to.Listed.GetID() || d.URL != url:
			case d.Cause == "":
				reached = true
			case to.Status != nil || f.connected(to): // otherwise it is reported as down
				failures[d.Cause] = append(failures[d.Cause], sighting{Link{Peer: d.Peer, Cause: d.Cause, Error: d.Error}, from.name(), from})
			}
		}
	}
	return failures, reached
}

func (an *analyzer) reportDials(to *Member, url string, failed []sighting, reached bool) {
	first := failed[0]
	step := first.class().step
	if slices.Contains([]string{"refused", "timeout", "dns", "other", "other-member", "other-cluster"}, first.Cause) {
		step = an.peerURLAdvice(to)
	}
	// A member may have a URL in each of several networks. One that leads to the wrong process is never intended.
	stranded := slices.DeleteFunc(slices.Clone(failed), func(l sighting) bool {
		works := func(d Dial) bool { return d.Peer == l.Peer && d.Cause == "" }
		return slices.ContainsFunc(l.reporter.restart().Dials, works) && !strings.HasPrefix(l.Cause, "other-")
	})
	switch from, _ := an.facts.ends(stranded); {
	case len(stranded) > 0:
		an.addReason(Degraded, "%s cannot open a new connection to %s at %s: %s. The open connections still work, but would not return "+
			"after a restart. %s", strings.Join(from, ", "), to.name(), url, stranded[0].describe(), step)
	case !reached:
		an.addReason(Healthy, "No member can connect to %s at %s: %s. Another of its peer URLs works. %s", to.name(), url, first.describe(), step)
	}
}

func (l Lifetime) expiresSoon(now time.Time) bool {
	left := l.NotAfter.Sub(now)
	return left > 0 && left < min(expiryWarning, l.NotAfter.Sub(l.NotBefore)/expiryShare)
}

// checkLifetimes reports each file once. A certificate that has expired already causes other findings.
func (an *analyzer) checkLifetimes() {
	var texts []string
	holders := map[string][]string{}
	for _, m := range an.facts.Members {
		for _, l := range m.restart().Lifetimes {
			if !l.expiresSoon(an.facts.Now) {
				continue
			}
			what := "The certificate"
			if l.IsCA {
				what = "A CA certificate"
			}
			text := fmt.Sprintf("%s in %s expires on %s", what, cmp.Or(l.File, "--cert-file"), l.NotAfter.UTC().Format(expiryLayout))
			if holders[text] == nil {
				texts = append(texts, text)
			}
			holders[text] = append(holders[text], m.name())
		}
	}
	for _, text := range texts {
		an.addReason(Degraded, "%s, and new connections will then fail. Replace it on %s. %s",
			text, strings.Join(slices.Compact(holders[text]), ", "), replaceCertificate)
	}
}

func (an *analyzer) checkClients(m *Member) {
	r := m.restart()
	if r.UntrustedConnections == 0 {
		return
	}
	var clients []string
	for _, c := range r.UntrustedClients {
		clients = append(clients, fmt.Sprintf("%s at %s, issued by %s", cmp.Or(c.Subject, "no subject"), cmp.Or(c.Host, "a Unix socket"), c.Issuer))
	}
	n := r.UntrustedConnections
	an.addReason(Degraded, "%s has %d client %s that its --trusted-ca-file would now refuse (%s). These clients cannot reconnect, "+
		"as after a restart. Add their CA to that file again, or give them new certificates and make them reconnect.",
		m.name(), n, plural(n, "connection", "connections"), cmp.Or(strings.Join(clients, "; "), "the root role can see which"))
}
