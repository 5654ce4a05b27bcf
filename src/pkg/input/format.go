package input

import (
	"bytes"
	"io"
	"os"
	"unicode"
	"unicode/utf8"
)

// headBytes is how much of the beginning of a file Identify looks at.
const headBytes = 1024

// Format is what a path holds, so that an error can say which of a member's files was passed in place of another. The
// zero value is a format that is not known.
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

// The formats that Identify returns.
var (
	Empty           = Format{"empty", "the write failed or has not finished; copy the original again"}
	Zeros           = Format{"filled with zeros at the start", "a crash or a failed copy lost its content; copy the original again"}
	Directory       = Format{"a directory", ""}
	Stream          = Format{"a pipe or device", "save its content to a regular file first"}
	Database        = Format{"a bbolt database", ""}
	SwappedDatabase = Format{"a bbolt database with a different byte order", "use a machine with the byte order of the one that wrote it"}
	WALSegment      = Format{"a WAL segment", ""}
	RaftSnap        = Format{"a raft snapshot (.snap), which holds no keys", ""}
	TextFile        = Format{"a text file", ""}
	// PowerShell 5 re-encodes redirected output as UTF-16, which corrupts any binary file.
	MarkedText = Format{"text with a byte-order mark", "PowerShell's > corrupts binary output; create the file again without it"}
)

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
	head, err := io.ReadAll(io.LimitReader(f, headBytes))
	if err != nil {
		return Format{}, err
	}
	return detect(head), nil
}

func detect(head []byte) Format {
	const magicOffset = 16 // in bbolt's first meta page
	magic := head[min(len(head), magicOffset):]
	switch {
	case len(head) == 0:
		return Empty
	case bytes.HasPrefix(magic, []byte("\xed\xda\x0c\xed")):
		return Database
	case bytes.HasPrefix(magic, []byte("\xed\x0c\xda\xed")):
		return SwappedDatabase
	case isWALSegment(head):
		return WALSegment
	case isRaftSnap(head):
		return RaftSnap
	case len(bytes.Trim(head, "\x00")) == 0:
		return Zeros
	case isText(head):
		return TextFile
	case HasByteOrderMark(head):
		return MarkedText
	}
	return Format{}
}

// isText reports whether the beginning of a file is text in UTF-8. Its last character may be cut off.
func isText(head []byte) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	invalidBytes := len(head) - len(bytes.ToValidUTF8(head, nil))
	return invalidBytes < utf8.UTFMax && !bytes.ContainsFunc(head, isControl)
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
