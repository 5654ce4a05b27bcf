package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/transport"
)

// renewBefore is how long before expiry a self-signed certificate is renewed.
const renewBefore = 30 * 24 * time.Hour

// selfSigned is a certificate that this member generates for a port. The file names are the same as in etcd.
type selfSigned struct {
	dir   string
	hosts []string
	years uint
	log   *zap.Logger
}

func newSelfSigned(dir string, urls []url.URL, years uint, log *zap.Logger) *selfSigned {
	s := &selfSigned{dir: dir, years: years, log: log}
	for _, u := range urls {
		host, _, _ := strings.Cut(u.Hostname(), "%") // an IPv6 zone is meaningful only on this machine
		if host = cmp.Or(host, "localhost"); !slices.Contains(s.hosts, host) {
			s.hosts = append(s.hosts, host)
		}
	}
	return s
}

func (s *selfSigned) cert() string { return filepath.Join(s.dir, "cert.pem") }
func (s *selfSigned) key() string  { return filepath.Join(s.dir, "key.pem") }

// ensure generates the certificate, unless the existing one is valid for longer than renewBefore.
func (s *selfSigned) ensure() error {
	pair, err := tls.LoadX509KeyPair(s.cert(), s.key())
	switch {
	case err == nil && time.Until(pair.Leaf.NotAfter) > renewBefore:
		return nil
	case err == nil:
		s.log.Warn("self-signed certificate expires soon; generating a new one",
			zap.String("path", s.cert()), zap.Time("not-after", pair.Leaf.NotAfter))
	case !errors.Is(err, os.ErrNotExist):
		s.log.Warn("self-signed certificate is unusable; generating a new one", zap.Error(err))
	}
	if err := s.generate(); err != nil {
		return fmt.Errorf("generate a self-signed certificate in %s: %w", s.dir, err)
	}
	return nil
}

// generate creates the files in a directory of their own and then moves them, so that no handshake reads a partial file.
func (s *selfSigned) generate() error {
	staging := filepath.Join(s.dir, "tmp")
	if err := os.RemoveAll(staging); err != nil { // SelfCert would reuse what a crash has left
		return err
	}
	defer os.RemoveAll(staging)
	files, err := transport.SelfCert(nil, staging, s.hosts, s.years, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return err
	}
	s.log.Warn("automatically generate certificates", zap.Time("certificate-validity-bound-not-after", time.Now().AddDate(int(s.years), 0, 0)))
	if err := os.Rename(files.CertFile, s.cert()); err != nil {
		return err
	}
	s.log.Info("created cert file", zap.String("path", s.cert()))
	if err := os.Rename(files.KeyFile, s.key()); err != nil {
		return err
	}
	s.log.Info("created key file", zap.String("path", s.key()))
	return nil
}
