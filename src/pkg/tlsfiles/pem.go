package tlsfiles

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/pkg/input"
)

// The PEM block types that this package recognizes. derBlocks assigns them to the contents of DER files.
const (
	typeCertificate = "CERTIFICATE"
	typeTrusted     = "TRUSTED CERTIFICATE"
	typeCRL         = "X509 CRL"
	typeKey         = "PRIVATE KEY"
	typeEncrypted   = "ENCRYPTED PRIVATE KEY"
	typePKCS7       = "PKCS7"
	typePKCS12      = "PKCS #12"
)

// DamagedError reports that some blocks of a file are unreadable. The remaining blocks are used.
type DamagedError struct {
	File            string
	Damaged, Usable int
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("%s: %d of %d PEM blocks are truncated or corrupt", e.File, e.Damaged, e.Damaged+e.Usable)
}

// Blocks returns the PEM blocks of a file, or the certificates or key of a DER file as blocks. damaged counts the blocks that
// have a BEGIN line but do not decode, which encoding/pem skips silently.
func Blocks(content []byte) (all []*pem.Block, damaged int) {
	text := normalizePEM(content)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block)
	}
	begun := 0
	for line := range bytes.Lines(text) {
		if bytes.HasPrefix(line, pemBegin) {
			begun++
		}
	}
	if begun == 0 {
		return derBlocks(content), 0
	}
	return all, begun - len(all)
}

var pemBegin = []byte("-----BEGIN ")

// pemLineEnds ends each line with \n, also where files were concatenated.
var pemLineEnds = strings.NewReplacer(
	"\r\n", "\n", `\r\n`, "\n", `\n`, "\n", "\r", "\n", "\ufeff", "\n",
	"----------BEGIN ", "-----\n-----BEGIN ",
)

// normalizePEM undoes what editors, shells and careless concatenation do to PEM. It handles UTF-16, byte-order marks,
// indentation, any line ending including a literal \n, and a block that starts on the last line of the previous one.
// encoding/pem finds a block only at the start of an ASCII line.
func normalizePEM(content []byte) []byte {
	if input.HasByteOrderMark(content) { // Decode would copy a large CRL
		content = input.Decode(content)
	}
	if !bytes.Contains(content, pemBegin) {
		return nil
	}
	text := make([]byte, 0, len(content)+1)
	for part := range bytes.Lines(content) {
		for line := range strings.Lines(pemLineEnds.Replace(string(part))) {
			text = append(append(text, strings.TrimSpace(line)...), '\n')
		}
	}
	return text
}

// derBlocks converts a DER file to PEM blocks. It returns nil if the content is not recognized.
func derBlocks(content []byte) []*pem.Block {
	if certs, err := x509.ParseCertificates(content); err == nil && len(certs) > 0 {
		all := make([]*pem.Block, len(certs))
		for i, cert := range certs {
			all[i] = &pem.Block{Type: typeCertificate, Bytes: cert.Raw}
		}
		return all
	}
	one := func(kind string) []*pem.Block { return []*pem.Block{{Type: kind, Bytes: content}} }
	if kind := kindOfKey(content); kind != "" {
		return one(kind)
	}
	if _, err := parseCRL(content); err == nil {
		return one(typeCRL)
	}
	var encrypted struct { // RFC 5958, section 3
		Algorithm asn1.RawValue
		Data      []byte
	}
	if _, err := asn1.Unmarshal(content, &encrypted); err == nil {
		return one(typeEncrypted)
	}
	var signed struct { // RFC 2315, section 7
		Type    asn1.ObjectIdentifier
		Content asn1.RawValue
	}
	if _, err := asn1.Unmarshal(content, &signed); err == nil {
		return one(typePKCS7)
	}
	var pfx struct { // RFC 7292, section 4
		Version int
		Rest    asn1.RawValue
		MAC     asn1.RawValue `asn1:"optional"`
	}
	if _, err := asn1.Unmarshal(content, &pfx); err == nil && pfx.Version == 3 {
		return one(typePKCS12)
	}
	return nil
}

// kindOfKey returns the type of the PEM block for a private key in DER form; empty if crypto/x509 does not know it.
func kindOfKey(der []byte) string {
	if _, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return typeKey
	}
	if _, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return "RSA " + typeKey
	}
	if _, err := x509.ParseECPrivateKey(der); err == nil {
		return "EC " + typeKey
	}
	return ""
}

// certificatesOf returns the certificates among blocks, in DER form.
func certificatesOf(blocks []*pem.Block) (all [][]byte) {
	for _, block := range blocks {
		switch block.Type {
		case typeCertificate, "X509 CERTIFICATE":
			all = append(all, block.Bytes)
		case typeTrusted:
			if cert, _, err := splitTrusted(block.Bytes); err == nil {
				all = append(all, cert)
			}
		}
	}
	return all
}

// trustSettings is what OpenSSL appends to a certificate (X509_CERT_AUX): the usages for which it is trusted or rejected.
type trustSettings struct {
	Trust  []asn1.ObjectIdentifier `asn1:"optional"`
	Reject []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
}

func splitTrusted(content []byte) (cert []byte, l trustSettings, err error) {
	var first asn1.RawValue
	rest, err := asn1.Unmarshal(content, &first)
	if err == nil && len(rest) > 0 {
		_, err = asn1.Unmarshal(rest, &l)
	}
	return first.FullBytes, l, err
}

// distrusted reports whether a block is a certificate whose trust settings forbid its use as a CA for TLS.
func distrusted(block *pem.Block) bool {
	if block.Type != typeTrusted {
		return false
	}
	_, l, err := splitTrusted(block.Bytes)
	return err != nil || slices.ContainsFunc(l.Reject, forTLS) || len(l.Trust) > 0 && !slices.ContainsFunc(l.Trust, forTLS)
}

// forTLS reports whether an extended key usage is serverAuth, clientAuth or anyExtendedKeyUsage.
func forTLS(usage asn1.ObjectIdentifier) bool {
	return slices.Contains([]string{"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"}, usage.String())
}

// keyOf returns the first private key among blocks; nil if there is none.
func keyOf(blocks []*pem.Block) *pem.Block {
	i := slices.IndexFunc(blocks, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, typeKey) })
	if i < 0 {
		return nil
	}
	return blocks[i]
}

func encrypted(key *pem.Block) bool {
	return key.Type == typeEncrypted || strings.Contains(key.Headers["Proc-Type"], "ENCRYPTED") // RFC 1421: legacy OpenSSL keys
}

// missingBlockError returns an error that says what a file contains instead of the wanted block.
func missingBlockError(file, wanted string, content []byte, blocks []*pem.Block, damaged int) error {
	kinds := make([]string, len(blocks))
	for i, block := range blocks {
		kinds[i] = block.Type
	}
	slices.Sort(kinds)
	reason := "it contains only " + strings.Join(slices.Compact(kinds), ", ")
	switch {
	case len(bytes.TrimSpace(content)) == 0:
		reason = "the file is empty"
	case damaged > 0:
		reason = "its PEM data is truncated or corrupt"
	case len(blocks) == 0:
		reason = "it is neither PEM nor a supported DER format"
	case slices.Contains(kinds, typePKCS7):
		reason = "it is a PKCS #7 container; convert it to PEM with openssl pkcs7 -print_certs"
	case slices.Contains(kinds, typePKCS12):
		reason = "it is a PKCS #12 container; convert it to PEM with openssl pkcs12 -nodes -in FILE"
	}
	return fmt.Errorf("%s has no %s: %s", file, wanted, reason)
}
