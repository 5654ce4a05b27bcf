// Package keyring encrypts and decrypts objects with age keys, and names keys by fingerprint.
package keyring

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
)

// ErrNoKey means that an object is encrypted to keys whose secrets are not at hand.
var ErrNoKey = errors.New("specify its secret key with --age-identity")

// A Keyring holds the keys of one process. The zero value does not encrypt.
type Keyring struct {
	recipients []age.Recipient
	identities []age.Identity
	secrets    []string // fingerprints of the identities from files
	keys       Keys
}

// Keys lists the fingerprints of the keys that can decrypt an object. It is empty if the object is not encrypted.
type Keys struct {
	Fingerprints []string `json:"fingerprints,omitempty"`
	// Ephemeral is a key that only the writing process ever had. A process without a secret key uses one to verify its copies.
	Ephemeral string `json:"ephemeralFingerprint,omitempty"`
}

// Encrypted reports whether there are any keys.
func (k Keys) Encrypted() bool { return len(k.Fingerprints) > 0 }

// Fingerprint returns the first 16 hex digits of the SHA-256 of a public key.
func Fingerprint(publicKey string) string {
	sum := sha256.Sum256([]byte(publicKey))
	return hex.EncodeToString(sum[:8])
}

// Load returns a keyring that encrypts to the public keys and to the secret keys in the files.
func Load(identityFiles, publicKeys []string) (*Keyring, error) {
	k := new(Keyring)
	for _, name := range identityFiles {
		identities, err := readIdentities(name)
		if err != nil {
			return nil, fmt.Errorf("--age-identity: %w", err)
		}
		for _, identity := range identities {
			k.secrets = append(k.secrets, k.addIdentity(identity))
		}
	}
	all := slices.Clone(k.secrets)
	for i, text := range publicKeys {
		parsed, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(parsed) != 1 { // the text may be a secret key, so it is not shown
			return nil, fmt.Errorf("--age-recipient number %d is not an age public key (age1…)", i+1)
		}
		all = append(all, k.addRecipient(parsed[0]))
	}
	if len(all) == 0 {
		return k, nil
	}
	slices.Sort(all)
	k.keys.Fingerprints = slices.Compact(all)
	if len(k.identities) == 0 {
		identity, err := generateLike(k.recipients[0])
		if err != nil {
			return nil, err
		}
		k.keys.Ephemeral = k.addIdentity(identity)
	}
	return k, nil
}

func readIdentities(name string) ([]age.Identity, error) {
	if strings.Contains(name, "AGE-SECRET-KEY-") {
		return nil, errors.New("specify a file name, not the key itself")
	}
	text, err := input.Settings.ReadText(name)
	if err != nil {
		return nil, err
	}
	var trimmed []byte
	for line := range bytes.Lines(text) {
		trimmed = append(append(trimmed, bytes.TrimSpace(line)...), '\n')
	}
	identities, err := age.ParseIdentities(bytes.NewReader(trimmed))
	if err != nil { // it may quote a secret
		return nil, fmt.Errorf("%s must hold only comments and secret keys (AGE-SECRET-KEY-…), as `quoin-backup keygen` writes them", name)
	}
	return identities, nil
}

// generateLike returns a new key of r's kind, since age does not mix post-quantum keys with others.
func generateLike(r age.Recipient) (age.Identity, error) {
	if _, hybrid := r.(*age.HybridRecipient); hybrid {
		return age.GenerateHybridIdentity()
	}
	return age.GenerateX25519Identity()
}

func (k *Keyring) addIdentity(identity age.Identity) (fingerprint string) {
	k.identities = append(k.identities, identity)
	if hybrid, ok := identity.(*age.HybridIdentity); ok {
		return k.addRecipient(hybrid.Recipient())
	}
	return k.addRecipient(identity.(*age.X25519Identity).Recipient())
}

func (k *Keyring) addRecipient(r age.Recipient) (fingerprint string) {
	k.recipients = append(k.recipients, r)
	return Fingerprint(fmt.Sprint(r))
}

// Keys returns the keys that Encrypt encrypts to.
func (k *Keyring) Keys() Keys { return k.keys }

// Encrypt returns the ciphertext of r, or r itself if there are no keys.
func (k *Keyring) Encrypt(r io.Reader) (io.Reader, error) {
	if !k.keys.Encrypted() {
		return r, nil
	}
	return age.EncryptReader(r, k.recipients...)
}

// Check returns an error that wraps ErrNoKey unless k can read an object with the given keys.
func (k *Keyring) Check(keys Keys) error {
	have := func(fingerprint string) bool { return slices.Contains(k.secrets, fingerprint) }
	if !keys.Encrypted() || slices.ContainsFunc(keys.Fingerprints, have) || (keys.Ephemeral != "" && keys.Ephemeral == k.keys.Ephemeral) {
		return nil
	}
	needed := strings.Join(keys.Fingerprints, " or ")
	if len(k.secrets) > 0 {
		needed += ", not to " + strings.Join(k.secrets, " or ")
	}
	return fmt.Errorf("encrypted to the key with fingerprint %s: %w", needed, ErrNoKey)
}

// Decrypt returns the plaintext of an object with the given keys.
func (k *Keyring) Decrypt(r io.Reader, keys Keys) (io.Reader, error) {
	if !keys.Encrypted() {
		return r, nil
	}
	return age.Decrypt(r, k.identities...)
}

// Generate writes a new secret key to a file that must not exist, and returns the public key.
func Generate(name string) (publicKey string, err error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	publicKey = identity.Recipient().String()
	_, err = plain.Fprintf(f, "# public key: %s\n# fingerprint: %s\n%s\n", publicKey, Fingerprint(publicKey), identity)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(name))
	}
	return publicKey, nil
}
