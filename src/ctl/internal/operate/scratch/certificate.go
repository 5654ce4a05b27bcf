package scratch

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"time"

	"quoin.dev/pkg/tlsfiles"
)

// newCertificate writes a self-signed certificate that the member presents and requires on both ports, and returns the settings of
// its client. The name is root, a user that exists whenever authentication is enabled.
func newCertificate(certFile, keyFile string) (*tls.Config, error) {
	err := tlsfiles.WriteSelfSigned(certFile, keyFile, x509.Certificate{
		Subject: pkix.Name{CommonName: "root"}, IPAddresses: []net.IP{net.ParseIP(loopback)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
}
