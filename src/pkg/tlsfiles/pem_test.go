package tlsfiles_test

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/tlsfiles"
	"quoin.dev/pkg/tlsfiles/certtest"
)

func content(t *testing.T, file string) []byte {
	t.Helper()
	all, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func der(t *testing.T, file string) []byte {
	t.Helper()
	block, _ := pem.Decode(content(t, file))
	return block.Bytes
}

// inUTF16 is what PowerShell's > makes of a text.
func inUTF16(text []byte) []byte {
	all := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(string(text))) {
		all = append(all, byte(unit), byte(unit>>8))
	}
	return all
}

// Certificates, keys, authorities and revocation lists work in every form in which they are found on disks.
func TestFormsOfFiles(t *testing.T) {
	crlf := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")) }
	for name, change := range map[string]func([]byte) []byte{
		"CRLF":            crlf,
		"CR alone":        func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r")) },
		"byte-order mark": func(b []byte) []byte { return append([]byte("\ufeff"), crlf(b)...) },
		"UTF-16":          inUTF16,
		"indented": func(b []byte) []byte {
			return append([]byte("  "), bytes.ReplaceAll(b, []byte("\n"), []byte("\n  "))...)
		},
		"text around":      func(b []byte) []byte { return []byte("Bag Attributes\n    friendlyName: x\n" + string(b) + "the end") },
		"no line end":      bytes.TrimSpace,
		"escaped line end": func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte(`\n`)) },
		"DER":              func(b []byte) []byte { block, _ := pem.Decode(b); return block.Bytes },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.at.CRL = w.ca.Revoke(w.ca.Issue("revoked"))
			for _, file := range []string{w.server.Cert, w.server.Key, w.ca.CA(), w.at.CRL} {
				certtest.Replace(t, file, change(content(t, file)))
			}
			at := w.open(w.at)
			w.accepted(name, at, w.open(w.from))
			w.from.Cert, w.from.Key = w.ca.Path("revoked.crt"), w.ca.Path("revoked.key")
			w.refused("revoked", at, w.open(w.from))
			w.complained(0, "")
		})
	}
}

// One file may hold everything, in any order, and files are joined without a line end between them.
func TestJoinedFiles(t *testing.T) {
	w := newWorld(t)
	below := w.ca.Intermediate("below")
	leaf := below.Issue("leaf")
	key, cert, intermediate := content(t, leaf.Key), content(t, leaf.Cert), content(t, below.CA())
	joined := w.ca.Path("joined.pem")
	for name, parts := range map[string][][]byte{
		"key first":              {key, cert, intermediate},
		"key last":               {cert, intermediate, key},
		"intermediate first":     {intermediate, cert, key},
		"without line ends":      {bytes.TrimSpace(cert), bytes.TrimSpace(intermediate), bytes.TrimSpace(key)},
		"byte-order marks":       {[]byte("\ufeff"), cert, []byte("\ufeff"), intermediate, []byte("\ufeff"), key},
		"authority in the chain": {cert, intermediate, content(t, w.ca.CA()), key},
	} {
		certtest.Replace(t, joined, bytes.Join(parts, nil))
		w.from.Cert, w.from.Key = joined, joined
		if state := w.accepted(name, w.open(w.at), w.open(w.from)); !state.HandshakeComplete {
			t.Error(name)
		}
	}
	other := certtest.New(t, "other")
	certtest.Replace(t, joined, append(bytes.TrimSpace(content(t, other.CA())), content(t, w.ca.CA())...))
	w.at.CA = joined
	if all := w.open(w.at).Expiries(); len(all) != 3 {
		t.Errorf("an authority is lost: %v", all)
	}
}

// What can not be used is refused in one line with the name of the file.
func TestMistakesInFiles(t *testing.T) {
	w := newWorld(t)
	file := w.ca.Path("file")
	block := func(kind string) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte("x")}) }
	//lint:ignore SA1019 openssl still writes this for older forms of keys
	legacy, err := x509.EncryptPEMBlock(strings.NewReader(strings.Repeat("x", 99)), "EC PRIVATE KEY", der(t, w.server.Key), []byte("secret"), x509.PEMCipherAES256)
	if err != nil {
		t.Fatal(err)
	}
	cut := content(t, w.server.Cert)
	cut = cut[:len(cut)/2]
	pfx := []byte{0x30, 0x0c, 0x02, 0x01, 0x03, 0x30, 0x07, 0x06, 0x05, 0x2a, 0x03, 0x04, 0x05, 0x06}
	for name, c := range map[string]struct {
		content   []byte
		cert, key string // empty: file
		want      string
	}{
		"swapped":                {nil, w.server.Key, w.server.Cert, "the files are swapped: " + w.server.Key + " contains the private key and " + w.server.Cert + " the certificate"},
		"empty certificate":      {nil, "", w.server.Key, file + " has no certificate: the file is empty"},
		"empty key":              {[]byte("\n"), w.server.Cert, "", file + " has no private key: the file is empty"},
		"request":                {block("CERTIFICATE REQUEST"), "", w.server.Key, file + " has no certificate: it contains only CERTIFICATE REQUEST"},
		"public key":             {block("PUBLIC KEY"), w.server.Cert, "", file + " has no private key: it contains only PUBLIC KEY"},
		"cut off":                {cut, "", w.server.Key, file + " has no certificate: its PEM data is truncated or corrupt"},
		"garbage for a key":      {[]byte("garbage"), w.server.Cert, "", file + " has no private key: it is neither PEM nor a supported DER format"},
		"OpenSSH key":            {block("OPENSSH PRIVATE KEY"), w.server.Cert, "", file + ": unsupported private key type"},
		"PKCS #7":                {block("PKCS7"), "", w.server.Key, file + " has no certificate: it is a PKCS #7 container; convert it to PEM with openssl pkcs7 -print_certs"},
		"PKCS #7 in DER":         {[]byte("\x30\x0f\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02\xa0\x02\x30\x00"), "", w.server.Key, file + " has no certificate: it is a PKCS #7 container"},
		"PKCS #12":               {pfx, "", w.server.Key, file + " has no certificate: it is a PKCS #12 container"},
		"encrypted key":          {block("ENCRYPTED PRIVATE KEY"), w.server.Cert, "", file + ": the private key is encrypted; decrypt it with openssl pkey"},
		"encrypted key, old way": {pem.EncodeToMemory(legacy), w.server.Cert, "", file + ": the private key is encrypted; decrypt it with openssl pkey"},
	} {
		certtest.Replace(t, file, c.content)
		files := tlsfiles.Files{Cert: c.cert, Key: c.key}
		if c.cert == "" {
			files.Cert = file
		}
		if c.key == "" {
			files.Key = file
		}
		_, err := tlsfiles.Open(tlsfiles.Options{Files: files})
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: want %q, got %v", name, c.want, err)
		}
	}
}

func TestAuthoritiesThatAreNone(t *testing.T) {
	w := newWorld(t)
	whole := content(t, w.ca.CA())
	for want, text := range map[string][]byte{
		"the file is empty":                            []byte(" \n"),
		"its PEM data is truncated or corrupt":         whole[:len(whole)/2],
		"it contains only PRIVATE KEY":                 content(t, w.server.Key),
		"it is neither PEM nor a supported DER format": []byte("garbage"),
	} {
		certtest.Replace(t, w.ca.CA(), text)
		if _, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: w.ca.CA()}}); err == nil || err.Error() != w.ca.CA()+" has no certificate: "+want {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// OpenSSL writes behind a certificate what it is trusted for; bundles of whole systems hold some that are trusted for nothing.
func TestAuthoritiesWithLimits(t *testing.T) {
	w := newWorld(t)
	authority := der(t, w.ca.CA())
	clients, mail := asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 2}, asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 3, 4}
	other := content(t, certtest.New(t, "other").CA())
	for name, c := range map[string]struct {
		trust, reject []asn1.ObjectIdentifier
		refused       bool
	}{
		"none":                  {},
		"trusted for clients":   {trust: []asn1.ObjectIdentifier{mail, clients}},
		"trusted for mail":      {trust: []asn1.ObjectIdentifier{mail}, refused: true},
		"rejected for mail":     {reject: []asn1.ObjectIdentifier{mail}},
		"rejected for clients":  {reject: []asn1.ObjectIdentifier{mail, clients}, refused: true},
		"rejected for anything": {reject: []asn1.ObjectIdentifier{{2, 5, 29, 37, 0}}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			trustSettings, err := asn1.Marshal(struct {
				Trust  []asn1.ObjectIdentifier `asn1:"omitempty"`
				Reject []asn1.ObjectIdentifier `asn1:"omitempty,tag:0"`
				Alias  string                  `asn1:"utf8"`
			}{c.trust, c.reject, "alias"})
			if err != nil {
				t.Fatal(err)
			}
			block := pem.EncodeToMemory(&pem.Block{Type: "TRUSTED CERTIFICATE", Bytes: append(authority[:len(authority):len(authority)], trustSettings...)})
			certtest.Replace(t, w.ca.Path("bundle"), append(block, other...))
			w.at.CA = w.ca.Path("bundle")
			if at := w.open(w.at); c.refused {
				w.refused("unknown authority", at, w.open(w.from))
			} else {
				w.accepted(name, at, w.open(w.from))
			}
		})
	}
}

// What a damaged file of authorities still holds is used, as in etcd, and the damage is told; a damaged revocation list is refused.
func TestDamagedBundles(t *testing.T) {
	w := newWorld(t)
	ca := content(t, w.ca.CA())
	certtest.Replace(t, w.ca.CA(), append(ca, ca[:len(ca)-40]...))
	w.accepted("half a certificate behind a whole one", w.open(w.at), w.open(w.from))
	w.complained(2, "1 of 2 PEM blocks are truncated or corrupt")

	list := content(t, w.ca.Revoke(w.client))
	w.at.CRL = w.ca.Path("lists")
	certtest.Replace(t, w.at.CRL, append(list, list[:len(list)-40]...))
	_, err := tlsfiles.Open(w.at)
	if damaged := (*tlsfiles.DamagedError)(nil); err == nil || errors.As(err, &damaged) || !strings.Contains(err.Error(), w.at.CRL+": its PEM data is truncated") {
		t.Errorf("got %v", err)
	}
}

func TestFileLimit(t *testing.T) {
	w := newWorld(t)
	open := func(bytes int64) error {
		if err := os.Truncate(w.ca.CA(), bytes); err != nil { // pads it with zeros
			t.Fatal(err)
		}
		_, err := tlsfiles.Open(tlsfiles.Options{Files: tlsfiles.Files{CA: w.ca.CA()}})
		return err
	}
	if err := open(64 << 20); err != nil {
		t.Error(err)
	}
	if err := open(64<<20 + 1); !input.IsTooLarge(err) {
		t.Errorf("one more byte: %v", err)
	}
}
