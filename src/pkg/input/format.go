package input

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// HeadBytes is how much of the beginning of a file Detect looks at.
const HeadBytes = 1024

// Format is what a file holds. The zero value is a format that is not known.
type Format struct {
	// Name completes the sentence "the file is ...".
	Name string
	// Next tells the user how to get the right file. It is empty if that depends on which file the caller needs.
	Next string
}

// Known reports whether the format was recognised.
func (f Format) Known() bool { return f.Name != "" }

// String returns Name, followed by a colon and Next if that is set.
func (f Format) String() string {
	if f.Next == "" {
		return f.Name
	}
	return f.Name + ": " + f.Next
}

// Formats that callers may want to compare against.
var (
	Empty       = Format{"empty", "the write failed or has not finished; copy the original again"}
	Directory   = Format{"a directory", ""}
	Stream      = Format{"a pipe or device", "save its content to a regular file first"}
	Database    = Format{"a bbolt database", ""}
	WALSegment  = Format{"a WAL segment", ""}
	RaftSnap    = Format{"a raft snapshot (.snap), which holds no keys", ""}
	Certificate = Format{"a PEM file with a certificate or key", ""}
	TextFile    = Format{"a text file", ""}
	JSON        = Format{"a JSON document", "if it was downloaded, it is probably an error response; read it, then download the file again"}
	// PowerShell 5 re-encodes redirected output as UTF-16, which corrupts any binary file.
	UTF16 = Format{"a UTF-16 text file", "PowerShell's > corrupts binary output; create the file again from cmd.exe, or with the program's output file option"}
)

// IsText reports whether the format is plausible input for a program that reads text.
func (f Format) IsText() bool { return f == TextFile || f == JSON || f == UTF16 }

// Identify detects the format of the file at path. Errors are those of opening and reading it.
func Identify(path string) (Format, error) {
	if info, err := os.Stat(path); err != nil {
		return Format{}, err
	} else if info.IsDir() {
		return Directory, nil
	} else if !info.Mode().IsRegular() { // opening a pipe blocks until it has a writer, and reading consumes its data
		return Stream, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return Format{}, err
	}
	defer f.Close()
	head := make([]byte, HeadBytes)
	n, err := io.ReadFull(f, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return Format{}, err
	}
	return Detect(head[:n]), nil
}

// Detect recognises a format by the first HeadBytes of a file, or by all of a shorter one.
func Detect(head []byte) Format {
	if len(head) == 0 {
		return Empty
	}
	for _, s := range signatures {
		if len(head) >= s.offset && bytes.HasPrefix(head[s.offset:], []byte(s.magic)) {
			return s.format
		}
	}
	switch {
	case isWALSegment(head):
		return WALSegment
	case isOpenPGP(head):
		return encrypted("OpenPGP", "gpg --decrypt FILE > NEWFILE")
	case isRaftSnap(head):
		return RaftSnap
	case len(bytes.Trim(head, "\x00")) == 0:
		return Format{"filled with zeros at the start", "a crash or a failed copy lost its content; copy the original again"}
	}
	return detectText(head)
}

type signature struct {
	offset int
	magic  string
	format Format
}

func compressed(by, command string) Format {
	return Format{"compressed with " + by, fmt.Sprintf("decompress it first (%s)", command)}
}

func encrypted(by, command string) Format {
	return Format{"encrypted with " + by, fmt.Sprintf("decrypt it first (%s)", command)}
}

// signatures lists magic bytes and their offsets, taken from the documentation of each format.
var signatures = []signature{
	{0, "\x1f\x8b", compressed("gzip", "gzip -dc FILE > NEWFILE")},
	{0, "\x28\xb5\x2f\xfd", compressed("zstd", "zstd -dc FILE > NEWFILE")},
	{0, "\xfd7zXZ\x00", compressed("xz", "xz -dc FILE > NEWFILE")},
	{0, "BZh", compressed("bzip2", "bzip2 -dc FILE > NEWFILE")},
	{0, "\x04\x22\x4d\x18", compressed("lz4", "lz4 -dc FILE > NEWFILE")},
	{0, "\xff\x06\x00\x00sNaPpY", compressed("snappy", "snzip -dc FILE > NEWFILE")},
	{0, "\x1f\x9d", compressed("compress", "gzip -dc FILE > NEWFILE")},
	{0, "PK\x03\x04", Format{"a zip archive", "extract it first (unzip FILE)"}},
	{0, "7z\xbc\xaf\x27\x1c", Format{"a 7-Zip archive", "extract it first (7z x FILE)"}},
	{257, "ustar", Format{"a tar archive", "extract it first (tar -xf FILE)"}},

	{0, "age-encryption.org/", encrypted("age", "age --decrypt FILE > NEWFILE")},
	{0, "-----BEGIN AGE ENCRYPTED FILE-----", encrypted("age", "age --decrypt FILE > NEWFILE")},
	{0, "-----BEGIN PGP MESSAGE-----", encrypted("OpenPGP", "gpg --decrypt FILE > NEWFILE")},
	{0, "Salted__", encrypted("openssl enc", "openssl enc -d, with the cipher and options it was encrypted with")},
	{0, "U2FsdGVkX1", encrypted("openssl enc (base64)", "openssl enc -d -a, with the cipher and options it was encrypted with")},
	{0, "-----BEGIN CMS-----", encrypted("openssl cms", "openssl cms -decrypt -inform PEM")},
	{0, "-----BEGIN PKCS7-----", encrypted("openssl smime", "openssl smime -decrypt -inform PEM")},
	{0, "$ANSIBLE_VAULT;", encrypted("Ansible Vault", "ansible-vault decrypt FILE --output NEWFILE")},
	{0, "vault:v", encrypted("Vault's transit engine", "vault write transit/decrypt/KEY ciphertext=...")},
	{0, "RCLONE\x00\x00", encrypted("rclone crypt", "copy it with rclone from the crypt remote")},
	{0, "LUKS\xba\xbe", Format{"an encrypted disk (LUKS)", "open it with cryptsetup, mount it, and use the file inside"}},

	{16, "\xed\xda\x0c\xed", Database},
	{16, "\xed\x0c\xda\xed", Format{"a bbolt database with a different byte order", "use a machine with the byte order of the one that wrote it"}},
	{0, "SQLite format 3\x00", Format{"an SQLite database", ""}},
	{0, "\x7fELF", Format{"an executable", ""}},
	{0, "version https://git-lfs.github.com/spec/", Format{"a Git LFS pointer", "fetch the file itself first (git lfs pull)"}},
	{0, "-----BEGIN ", Certificate},
	{0, "\xff\xfe", UTF16},
}

// isWALSegment looks for the frame of the checksum record that each segment of etcd's log begins with.
func isWALSegment(head []byte) bool {
	return len(head) > 10 && bytes.Equal(head[1:7], make([]byte, 6)) && bytes.HasPrefix(head[8:], []byte{0x08, 0x04, 0x10})
}

// isRaftSnap looks for the two fields of a .snap file: a checksum and bytes.
func isRaftSnap(head []byte) bool {
	if head[0] != 0x08 {
		return false
	}
	for i, b := range head[1:min(len(head), 7)] {
		if b < 0x80 { // the end of the checksum
			return len(head) > i+2 && head[i+2] == 0x12
		}
	}
	return false
}

// isOpenPGP looks for a packet with an encrypted session key, which every encrypted message begins with (RFC 9580, 5.1 and 5.3).
func isOpenPGP(head []byte) bool {
	if len(head) < 5 {
		return false
	}
	var version byte
	switch head[0] {
	case 0x84, 0x8c: // old format, length of one byte
		version = head[2]
	case 0x85: // of two bytes
		version = head[3]
	case 0xc1, 0xc3: // new format
		version = head[2]
		if head[1] >= 192 {
			version = head[3]
		}
	default:
		return false
	}
	return version >= 3 && version <= 6
}
