// Package sums writes and verifies SHA256SUMS, the checksum list of a release, and its signature.
package sums

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// File is the checksum list, in the format of sha256sum.
	File = "SHA256SUMS"
	// Signature is the list's signature. It exists only if the release was signed with a key.
	Signature = File + ".sig"
	// Bundle is the Sigstore signature that the release workflow adds.
	Bundle = File + ".sigstore.json"
)

// Write writes the checksum list for the files in dir.
func Write(dir string) error {
	names, err := Files(dir)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	for _, name := range names {
		sum, err := Of(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "%s  %s\n", sum, name)
	}
	return os.WriteFile(filepath.Join(dir, File), b.Bytes(), 0o644)
}

// Files returns the sorted names of the files in dir that the list covers.
func Files(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() && !slices.Contains([]string{File, Signature, Bundle}, e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Of returns the hex-encoded SHA-256 of a file.
func Of(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// Read returns the checksums in dir's list, by file name.
func Read(dir string) (map[string]string, error) {
	data, err := os.ReadFile(filepath.Join(dir, File))
	if err != nil {
		return nil, err
	}
	list := map[string]string{}
	for s := bufio.NewScanner(bytes.NewReader(data)); s.Scan(); {
		sum, name, ok := strings.Cut(s.Text(), "  ")
		if !ok || len(sum) != 2*sha256.Size || name != filepath.Base(name) {
			return nil, fmt.Errorf("%s: %q is not a line of sha256sum", File, s.Text())
		}
		list[name] = sum
	}
	return list, nil
}

// Check verifies that the list names exactly the files in dir, and that their checksums match.
func Check(dir string) error {
	list, err := Read(dir)
	if err != nil {
		return err
	}
	names, err := Files(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		want, ok := list[name]
		if !ok {
			return fmt.Errorf("%s is not listed in %s", name, File)
		}
		got, err := Of(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("%s was changed after the release: SHA-256 is %s, %s says %s", name, got, File, want)
		}
	}
	for name := range list {
		if !slices.Contains(names, name) {
			return fmt.Errorf("%s is listed in %s and is not there", name, File)
		}
	}
	return nil
}
