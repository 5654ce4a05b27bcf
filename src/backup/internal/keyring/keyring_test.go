package keyring

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func file(t *testing.T, text string) []string {
	name := filepath.Join(t.TempDir(), "key")
	must(0, os.WriteFile(name, []byte(text), 0o600))
	return []string{name}
}

func TestOnlyTheWriterAndTheSecretKeyDecrypt(t *testing.T) {
	classic, hybrid := must(age.GenerateX25519Identity()), must(age.GenerateHybridIdentity())
	for secret, public := range map[string]string{classic.String(): classic.Recipient().String(), hybrid.String(): hybrid.Recipient().String()} {
		writer := must(Load(nil, []string{public}))
		owner := must(Load(file(t, "\ufeff# saved on Windows\r\n  "+secret+" \r\n"), nil))
		for _, k := range []*Keyring{writer, owner} {
			plain := must(io.ReadAll(must(k.Decrypt(must(writer.Encrypt(strings.NewReader("text"))), writer.Keys()))))
			if err := k.Check(writer.Keys()); err != nil || string(plain) != "text" {
				t.Errorf("got %q, %v", plain, err)
			}
		}
		for _, k := range []*Keyring{{}, must(Load(nil, []string{public}))} {
			if err := k.Check(writer.Keys()); !errors.Is(err, ErrNoKey) || !strings.Contains(err.Error(), Fingerprint(public)) {
				t.Errorf("got %v, want the fingerprint", err)
			}
		}
	}
}

func TestErrorsDoNotShowSecrets(t *testing.T) {
	secret := must(age.GenerateX25519Identity()).String()
	for _, args := range [][2][]string{{{secret}, nil}, {nil, {secret}}, {file(t, "key: "+secret), nil}} {
		if _, err := Load(args[0], args[1]); err == nil || strings.Contains(err.Error(), secret[20:]) {
			t.Errorf("got %v", err)
		}
	}
}

func TestGenerateKeepsAnExistingKey(t *testing.T) {
	name := filepath.Join(t.TempDir(), "key")
	public := must(Generate(name))
	if _, err := Generate(name); !errors.Is(err, fs.ErrExist) || must(Load([]string{name}, nil)).Keys().Fingerprints[0] != Fingerprint(public) {
		t.Errorf("the key has changed: %v", err)
	}
}
