package health

import "time"

// Restart is what would fail if the open connections were lost and the files were loaded again, as at a restart.
type Restart struct {
	TLS
	// Dials has the result of a new connection to each listed URL of each connected peer.
	Dials []Dial `json:"dials,omitempty"`
	// Settings has the effective values of the settings that all members should share, by flag.
	Settings map[string]string `json:"settings,omitempty"`
}

// TLS is the state of a member's TLS files.
type TLS struct {
	// Unusable has the reason why the files of a port, "client" or "peer", cannot be loaded.
	Unusable map[string]string `json:"unusable,omitempty"`
	// Lifetimes has the certificate that expires first in each chain that the member presents.
	Lifetimes []Lifetime `json:"lifetimes,omitempty"`
	// UntrustedConnections counts the client connections whose certificates the CA file would now refuse. UntrustedClients describes
	// some of those certificates.
	UntrustedConnections int               `json:"untrusted_connections,omitempty"`
	UntrustedClients     []UntrustedClient `json:"untrusted_clients,omitempty"`
}

// Lifetime is the validity period of a certificate. Use is "client" or "peer".
type Lifetime struct {
	Use       string    `json:"use"`
	File      string    `json:"file"`
	IsCA      bool      `json:"is_ca,omitempty"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// UntrustedClient is a client certificate, with the host of one of its connections.
type UntrustedClient struct {
	Subject string `json:"subject"`
	Issuer  string `json:"issuer"`
	Host    string `json:"host"`
}

// Dial is the result of a new connection to a peer URL. Cause and Error are as for a link, and empty after a success.
type Dial struct {
	Peer  uint64 `json:"peer"`
	URL   string `json:"url"`
	Cause string `json:"cause,omitempty"`
	Error string `json:"error,omitempty"`
}

// NewDial describes an attempt. err is nil if it succeeded.
func NewDial(peer uint64, url string, err error) Dial {
	if err == nil {
		return Dial{Peer: peer, URL: url}
	}
	return Dial{Peer: peer, URL: url, Cause: classify(err), Error: Shorten(err.Error())}
}

// Shorten bounds a text that may quote a peer's response or a certificate.
func Shorten(text string) string { return text[:min(len(text), maxErrorBytes)] }

// WithoutPrivileged omits what only the root role may read elsewhere: settings, and who is connected. It also omits why files are
// unusable, which only the server log says.
func (r Restart) WithoutPrivileged() *Restart {
	unusable := map[string]string{}
	for port := range r.Unusable {
		unusable[port] = ""
	}
	r.Settings, r.UntrustedClients, r.Unusable = nil, nil, unusable
	return &r
}
