package cluster

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"os"
	"time"

	"quoin.dev/pkg/tlsfiles/certtest"

	"quoin.dev/quoin/internal/launch"
)

// certificates holds the CA of one cluster, which issues a certificate for each member and one for clients.
type certificates struct {
	*certtest.Authority
	client *tls.Config
}

// valid is a validity period that exceeds any clock jump that a fault injects, in both directions.
var valid = certtest.Valid(time.Now().AddDate(-20, 0, 0), time.Now().AddDate(20, 0, 0))

// newCertificates creates a CA and the client certificate in dir.
func newCertificates(dir string) (*certificates, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("certificates: %w", err)
	}
	c := &certificates{}
	return c, certtest.Try(func() {
		c.Authority = certtest.New(certtest.InDir(dir), "quoin-lab", valid)
		c.client = c.ClientConfig(c.Issue("client", valid))
	})
}

// issue creates the certificate of a member, and returns the flags that require mutual TLS of its clients and peers.
func (c *certificates) issue(name string, addr netip.Addr) (flags []string, err error) {
	err = certtest.Try(func() {
		leaf := c.Issue(name, valid, certtest.Hosts(name, "localhost", "127.0.0.1", addr.String()))
		for _, prefix := range []string{"", "peer-"} {
			flags = append(flags, launch.TLSFlags(prefix, leaf.Cert, leaf.Key, c.CA())...)
		}
	})
	return append(flags, "--client-cert-auth", "--peer-client-cert-auth"), err
}
