package tlsutil

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// TLSVersion is the name of a TLS version in configuration.
type TLSVersion string

// The supported version names.
const (
	TLSVersionDefault TLSVersion = "" // leaves the choice to crypto/tls
	TLSVersion12      TLSVersion = "TLS1.2"
	TLSVersion13      TLSVersion = "TLS1.3"
)

// GetTLSVersion returns the crypto/tls constant for a version name, or 0 for TLSVersionDefault.
func GetTLSVersion(version string) (uint16, error) {
	switch TLSVersion(version) {
	case TLSVersionDefault:
		return 0, nil
	case TLSVersion12:
		return tls.VersionTLS12, nil
	case TLSVersion13:
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("unexpected TLS version %q (must be one of: TLS1.2, TLS1.3)", version)
}

// GetCipherSuite looks up a cipher suite by its IANA name. It also accepts insecure suites, which must be named explicitly to
// be offered. ChaCha20 names may omit the _SHA256 suffix, as they did in crypto/tls until Go 1.14.
func GetCipherSuite(s string) (uint16, bool) {
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if suite.Name == s || strings.HasSuffix(s, "_CHACHA20_POLY1305") && suite.Name == s+"_SHA256" {
			return suite.ID, true
		}
	}
	return 0, false
}

// GetCipherSuites looks up cipher suites by name and preserves their order. An unknown name is an error.
func GetCipherSuites(ss []string) ([]uint16, error) {
	ids := make([]uint16, len(ss))
	for i, name := range ss {
		id, ok := GetCipherSuite(name)
		if !ok {
			return nil, fmt.Errorf("unexpected TLS cipher suite %q", name)
		}
		ids[i] = id
	}
	return ids, nil
}
