// Package tlsutil parses certificates and the names of TLS versions and cipher suites. It is compatible with
// go.etcd.io/etcd/client/pkg/v3/tlsutil. It reads files with tlsfiles, which can also reload them when they change.
package tlsutil

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/tlsfiles"
)

// NewCert reads a certificate and its key. If parseFunc is not nil, it parses the two files instead of tlsfiles.
func NewCert(certfile, keyfile string, parseFunc func([]byte, []byte) (tls.Certificate, error)) (*tls.Certificate, error) {
	if parseFunc == nil {
		store, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{Cert: certfile, Key: keyfile}})
		if err != nil {
			return nil, err
		}
		if store.Certificate() == nil {
			return nil, errors.New("tlsutil: a certificate file and a key file are required")
		}
		return store.Client().GetClientCertificate(nil)
	}
	cert, err := input.PEM.ReadFile(certfile)
	if err != nil {
		return nil, err
	}
	key, err := input.PEM.ReadFile(keyfile)
	if err != nil {
		return nil, err
	}
	pair, err := parseFunc(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", certfile, keyfile, err)
	}
	return &pair, nil
}

// NewCertPool reads the certificates of all files into one pool. A file without a certificate is an error. An empty list gives
// an empty pool.
func NewCertPool(CAFiles []string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	for _, file := range CAFiles {
		content, err := input.PEM.ReadFile(file)
		if err != nil {
			return nil, err
		}
		found := false
		blocks, _ := tlsfiles.Blocks(content)
		for _, block := range blocks {
			if block.Type != "CERTIFICATE" {
				continue
			}
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			pool.AddCert(cert)
			found = true
		}
		if !found {
			return nil, fmt.Errorf("%s has no certificate", file)
		}
	}
	return pool, nil
}
