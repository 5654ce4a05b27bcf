package command

import (
	"crypto/tls"
	"fmt"

	"quoin.dev/client"
	"quoin.dev/pkg/tlsfiles"
)

// configureTLS applies the TLS flags to cfg. If no flag enables TLS, https endpoints still use it, with the system's root CAs.
// Discovered endpoints always have a scheme. Files that are replaced while a command runs take effect on the next connection.
func (f *globalFlags) configureTLS(cfg *client.Config) error {
	if (f.certFile == "") != (f.keyFile == "") {
		return fmt.Errorf("KeyFile and CertFile must both be present[key: %s, cert: %s]", f.keyFile, f.certFile)
	}
	if f.insecureTransport && f.caFile == "" && f.certFile == "" && !f.insecureSkipTLSVerify && f.tlsServerName == "" && f.discoverySRV == "" {
		return nil
	}
	base := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: f.insecureSkipTLSVerify, ServerName: f.tlsServerName}
	if f.discoverySRV != "" && base.ServerName == "" {
		// Verify the certificates against the discovery domain. Verifying the host names from DNS would prove nothing: an
		// attacker who forges the DNS response has a valid certificate for their own host.
		base.ServerName = f.discoverySRV
	}
	store, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{Cert: f.certFile, Key: f.keyFile, CA: f.caFile}, Base: base})
	if err != nil {
		return err
	}
	cfg.TLS, cfg.GetTLS = store.Client(), store.Client
	return nil
}
