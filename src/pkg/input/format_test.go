package input_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/pkg/input"
)

func gzipped(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte("text"))
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func tarred(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	z := tar.NewWriter(&b)
	if err := z.WriteHeader(&tar.Header{Name: "backup.db", Size: 1}); err != nil {
		t.Fatal(err)
	}
	_, _ = z.Write([]byte("x"))
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// database is the beginning of the first page of a bbolt file.
func database(order binary.AppendByteOrder) []byte {
	return order.AppendUint32(make([]byte, 16), 0xed0cdaed)
}

func TestDetect(t *testing.T) {
	for _, tt := range []struct {
		data []byte
		want string
	}{
		{nil, "empty: "},
		{gzipped(t), "compressed with gzip: decompress it first (gzip -dc FILE > NEWFILE)"},
		{[]byte("\x28\xb5\x2f\xfd\x24\x05"), "compressed with zstd: "},
		{tarred(t), "a tar archive: "},
		{[]byte("PK\x03\x04\x14"), "a zip archive: "},
		{[]byte("age-encryption.org/v1\n-> X25519"), "encrypted with age: "},
		{[]byte("-----BEGIN PGP MESSAGE-----\n\nhQ"), "encrypted with OpenPGP: "},
		{[]byte("\x8c\x0d\x04\x09\x03\x02"), "encrypted with OpenPGP: "},     // gpg --symmetric
		{[]byte("\x85\x01\x0c\x03\x12\x34"), "encrypted with OpenPGP: "},     // gpg --encrypt, RSA
		{[]byte("\x84\x5e\x03\x12\x34\x56\x78"), "encrypted with OpenPGP: "}, // gpg --encrypt, Curve25519
		{[]byte("Salted__\x01\x02"), "encrypted with openssl enc: "},
		{[]byte("$ANSIBLE_VAULT;1.1;AES256\n66"), "encrypted with Ansible Vault: "},
		{database(binary.LittleEndian), "a bbolt database"},
		{database(binary.BigEndian), "a bbolt database with a different byte order: "},
		{[]byte("\x04\x00\x00\x00\x00\x00\x00\x84\x08\x04\x10\x00\x00"), "a WAL segment"},
		{[]byte("\x0a\x00\x00\x00\x00\x00\x00\x86\x08\x04\x10\xf5\xb3\x95\xa1\x0e"), "a WAL segment"},
		{[]byte("\x08\x81\x82\x83\x84\x05\x12\x20"), "a raft snapshot (.snap)"},
		{[]byte("-----BEGIN CERTIFICATE-----\n"), "a PEM file"},
		{[]byte("\n<!DOCTYPE html><title>502"), "a web page: "},
		{[]byte("<?xml version=\"1.0\"?><Error><Code>AccessDenied"), "an XML document: "},
		{[]byte(`{"message":"not found"}`), "a JSON document: "},
		{[]byte("name: d\u00e9j\u00e0\n"), "a text file"},
		{[]byte("name: d\u00e9j\u00e0")[:11], "a text file"}, // cut within a character
		{[]byte("\xff\xfe\x00\x00"), "a UTF-16 text file: "},
		{make([]byte, 600), "filled with zeros at the start: "},
		{[]byte("\x91\x03\xe2\x00\xb8\x77\x01\x5c"), ""}, // noise
	} {
		got := input.Detect(tt.data)
		if !strings.HasPrefix(got.String(), tt.want) || got.Known() != (tt.want != "") {
			t.Errorf("%q: got %q, want %q", tt.data[:min(len(tt.data), 30)], got, tt.want)
		}
	}
}

func TestIdentify(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	for _, content := range []string{"", "short", strings.Repeat("long ", input.HeadBytes)} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		want := input.TextFile
		if content == "" {
			want = input.Empty
		}
		if got, err := input.Identify(name); err != nil || got != want {
			t.Errorf("%d bytes: got %q, %v", len(content), got, err)
		}
	}
	if got, err := input.Identify(dir); err != nil || got != input.Directory {
		t.Errorf("a directory: got %q, %v", got, err)
	}
	if got, err := input.Identify(os.DevNull); err != nil || got != input.Stream {
		t.Errorf("a device: got %q, %v", got, err)
	}
	if _, err := input.Identify(filepath.Join(dir, "none")); !os.IsNotExist(err) {
		t.Errorf("got %v, want %v", err, fs.ErrNotExist)
	}
}

// FuzzDetect: any beginning of a file is looked at without a panic.
func FuzzDetect(f *testing.F) {
	for _, seed := range []string{"", "\x08", "\x08\x80\x80", "\xc1\xff\x00\x00\x00", "\x85", "BZh", strings.Repeat("\x00", 17)} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, head []byte) {
		if got := input.Detect(head); got.Known() != (got.String() != "") {
			t.Errorf("got %q", got)
		}
	})
}
