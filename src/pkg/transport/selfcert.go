package transport

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/tlsfiles"
)

// SelfCert writes a self-signed certificate to cert.pem and key.pem in dirpath, unless a usable one exists. hosts lists its
// names and IP addresses, with or without a port. It is valid for selfSignedCertValidity years. Clients built from the result
// do not verify the server, so they are protected only against passive eavesdropping.
func SelfCert(lg *zap.Logger, dirpath string, hosts []string, selfSignedCertValidity uint, additionalUsages ...x509.ExtKeyUsage) (TLSInfo, error) {
	if lg == nil {
		lg = zap.NewNop()
	}
	if selfSignedCertValidity == 0 {
		return TLSInfo{}, errors.New("transport: the validity of a self-signed certificate must be at least 1 year (set to 0)")
	}
	cert, key := filepath.Join(dirpath, "cert.pem"), filepath.Join(dirpath, "key.pem")
	info := TLSInfo{CertFile: cert, KeyFile: key, ClientCertFile: cert, ClientKeyFile: key, Logger: lg, selfCert: true}
	if pair, err := tls.LoadX509KeyPair(cert, key); err == nil && time.Now().Before(pair.Leaf.NotAfter) {
		return info, nil
	}
	if err := os.MkdirAll(dirpath, 0o700); err != nil {
		return TLSInfo{}, err
	}
	template := x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"quoin"}},
		NotBefore: time.Now(), NotAfter: time.Now().AddDate(int(selfSignedCertValidity), 0, 0),
		ExtKeyUsage: append([]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, additionalUsages...),
	}
	for _, host := range hosts {
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	if err := tlsfiles.WriteSelfSigned(cert, key, template); err != nil {
		return TLSInfo{}, err
	}
	lg.Info("generated a self-signed certificate", zap.String("path", cert), zap.Strings("hosts", hosts))
	return info, nil
}
