package token

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/tlsfiles"
)

// minRSABits is the size below which crypto/rsa neither signs nor verifies.
const minRSABits = 1024

// keyFiles are the paths of the keys; each may be empty.
type keyFiles struct{ public, private string }

// keyData is what the files hold.
type keyData struct {
	files           keyFiles
	public, private []byte
}

func (d keyData) equal(o keyData) bool {
	return bytes.Equal(d.public, o.public) && bytes.Equal(d.private, o.private)
}

// keyring is a set of keys in use; it does not change.
type keyring struct {
	signing   any // nil: verify only
	verifying []jwt.VerificationKey
}

func (f keyFiles) load(method jwt.SigningMethod) (*keyring, error) {
	data, err := f.read()
	if err != nil {
		return nil, err
	}
	return newKeyring(method, data)
}

func (f keyFiles) read() (d keyData, err error) {
	d.files = f
	if d.public, err = readKeyFile(f.public); err != nil {
		return d, err
	}
	d.private, err = readKeyFile(f.private)
	return d, err
}

// readKeyFile returns the contents of a file, or nil if path is empty. An empty file is an error: it may be in the middle of a
// rewrite, and the other key alone would be a different configuration.
func readKeyFile(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := input.Settings.ReadFile(path) // a bundle of a hundred RSA keys fits
	if err != nil {
		return nil, invalid("%v", err)
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, fmt.Errorf("%w: %s is empty", errMissingKey, path)
	}
	return data, nil
}

// weakness returns an error if the keys are usable but too weak.
func weakness(method jwt.SigningMethod, data keyData) error {
	m, symmetric := method.(*jwt.SigningMethodHMAC)
	secretBytes := len(bytes.TrimSpace(data.private)) // a trailing newline is part of the key but adds no entropy
	if !symmetric || secretBytes >= m.Hash.Size() {
		return nil
	}
	return fmt.Errorf("the secret in priv-key has %d bytes, but %s needs at least %d (RFC 7518, section 3.2), "+
		"and anyone who guesses it can forge tokens; generate a new one with `openssl rand -base64 %d`",
		secretBytes, m.Name, m.Hash.Size(), m.Hash.Size())
}

// newKeyring parses the key files. It checks every key against the signing method, so that a token cannot choose how it is verified.
func newKeyring(method jwt.SigningMethod, data keyData) (*keyring, error) {
	if _, symmetric := method.(*jwt.SigningMethodHMAC); symmetric {
		if len(data.private) == 0 {
			return nil, errMissingKey
		}
		return &keyring{signing: data.private, verifying: []jwt.VerificationKey{data.private}}, nil
	}
	if len(data.public) == 0 && len(data.private) == 0 {
		return nil, errMissingKey
	}
	ring := &keyring{}
	for _, block := range publicBlocks(data.public) {
		key, err := publicKey(block)
		if err == nil {
			err = checkKey(method, key)
		}
		if err != nil {
			return nil, fmt.Errorf("auth: pub-key: %s: %w", data.files.public, err)
		}
		ring.verifying = append(ring.verifying, key)
	}
	if len(data.public) > 0 && len(ring.verifying) == 0 {
		return nil, fmt.Errorf("auth: pub-key: %s: %w", data.files.public, errNotPEM)
	}
	if len(data.private) == 0 {
		return ring, nil
	}
	signer, err := privateKey(data.private)
	if err == nil {
		err = checkKey(method, signer.Public())
	}
	if err != nil {
		return nil, fmt.Errorf("auth: priv-key: %s: %w", data.files.private, err)
	}
	ring.signing = signer
	switch {
	case len(ring.verifying) == 0:
		ring.verifying = []jwt.VerificationKey{signer.Public()}
	case !containsKey(ring.verifying, signer.Public()):
		return nil, fmt.Errorf("%w: %s, %s", errKeyMismatch, data.files.public, data.files.private)
	}
	return ring, nil
}

var errNotPEM = errors.New("no PEM-encoded key found")

// blocks returns the PEM blocks of a file, without the EC parameters that openssl writes before a key.
func blocks(data []byte) []*pem.Block {
	all, _ := tlsfiles.Blocks(data)
	return slices.DeleteFunc(all, func(b *pem.Block) bool { return b.Type == "EC PARAMETERS" })
}

func isPrivate(b *pem.Block) bool { return strings.HasSuffix(b.Type, "PRIVATE KEY") }

// publicBlocks returns the PEM blocks of pub-key. It skips private keys, unless the file holds nothing else, which publicKey then
// reports as an error.
func publicBlocks(data []byte) []*pem.Block {
	all := blocks(data)
	if slices.ContainsFunc(all, func(b *pem.Block) bool { return !isPrivate(b) }) {
		all = slices.DeleteFunc(all, isPrivate)
	}
	return all
}

func publicKey(block *pem.Block) (any, error) {
	der := block.Bytes
	if key, err := x509.ParsePKIXPublicKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PublicKey(der); err == nil {
		return key, nil
	}
	if cert, err := x509.ParseCertificate(der); err == nil {
		return cert.PublicKey, nil
	}
	hint := ""
	if isPrivate(block) {
		hint = "; extract the public key with `openssl pkey -pubout -in FILE`"
	}
	return nil, fmt.Errorf("PEM block %s is neither a public key nor a certificate%s", block.Type, hint)
}

func privateKey(data []byte) (crypto.Signer, error) {
	all := blocks(data)
	if len(all) == 0 {
		return nil, errNotPEM
	}
	block := all[max(0, slices.IndexFunc(all, isPrivate))]
	if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
		return nil, errors.New("the key is encrypted; decrypt it with `openssl pkey -in FILE`")
	}
	der := block.Bytes
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, fmt.Errorf("PEM block %s is not a supported private key", block.Type)
}

// checkKey checks that a public key suits the signing method: its type, its curve for ES*, and its size for RSA.
func checkKey(method jwt.SigningMethod, key any) error {
	ok := false
	switch m := method.(type) {
	case *jwt.SigningMethodRSA, *jwt.SigningMethodRSAPSS:
		var k *rsa.PublicKey
		k, ok = key.(*rsa.PublicKey)
		if ok && k.N.BitLen() < minRSABits {
			return fmt.Errorf("the RSA key has %d bits; use one with at least 2048", k.N.BitLen())
		}
	case *jwt.SigningMethodECDSA:
		var k *ecdsa.PublicKey
		k, ok = key.(*ecdsa.PublicKey)
		ok = ok && k.Curve.Params().BitSize == m.CurveBits
	case *jwt.SigningMethodEd25519:
		_, ok = key.(ed25519.PublicKey)
	}
	if !ok {
		return fmt.Errorf("the key type does not match sign-method %s", method.Alg())
	}
	return nil
}

func containsKey(keys []jwt.VerificationKey, key any) bool {
	for _, k := range keys {
		if k.(interface{ Equal(crypto.PublicKey) bool }).Equal(key) {
			return true
		}
	}
	return false
}
