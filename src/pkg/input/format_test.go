package input_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/pkg/input"
)

// database is the beginning of the first page of a bbolt file.
func database(order binary.AppendByteOrder) string {
	return string(order.AppendUint32(make([]byte, 16), 0xed0cdaed))
}

func TestIdentify(t *testing.T) {
	for content, want := range map[string]input.Format{
		"":                            input.Empty,
		strings.Repeat("\x00", 600):   input.Zeros,
		database(binary.LittleEndian): input.Database,
		database(binary.BigEndian):    input.SwappedDatabase,
		"\x04\x00\x00\x00\x00\x00\x00\x84\x08\x04\x10\x00\x00":             input.WALSegment,
		"\x0a\x00\x00\x00\x00\x00\x00\x86\x08\x04\x10\xf5\xb3\x95\xa1\x0e": input.WALSegment,
		"\x08\x81\x82\x83\x84\x05\x12\x20":                                 input.RaftSnap,
		"<!DOCTYPE html>\r\n<title>502":                                    input.TextFile,
		strings.Repeat("\u20ac", 1000):                                     input.TextFile,
		"\xff\xfe\x00\x00":                                                 input.MarkedText,
		"\x1f\x8b\x08\x00":                                                 {},
		strings.Repeat("\x91", 100):                                        {},
		"\x08":                                                             {},
	} {
		if got, err := input.Identify(fileWith(t, content)); err != nil || got != want {
			t.Errorf("%.30q: got %q, %v, want %q", content, got, err, want)
		}
	}
	dir := t.TempDir()
	for path, want := range map[string]input.Format{dir: input.Directory, os.DevNull: input.Stream} {
		if got, err := input.Identify(path); err != nil || got != want {
			t.Errorf("%s: got %q, %v", path, got, err)
		}
	}
	if _, err := input.Identify(filepath.Join(dir, "none")); !os.IsNotExist(err) {
		t.Errorf("a missing file: %v", err)
	}
}
