package member

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// readSparse returns the contents of a file without its trailing blocks of zeros, and the file's size. bbolt extends even an empty database
// to many megabytes.
func readSparse(t testing.TB, path string) (data []byte, size int64) {
	t.Helper()
	f, err := os.Open(path)
	noError(t, err)
	defer f.Close()
	var block, zeros [32 << 10]byte
	for {
		n, err := f.Read(block[:])
		if err == io.EOF {
			return data, size
		}
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(block[:n], zeros[:n]) {
			data = append(data, make([]byte, int(size)-len(data))...)
			data = append(data, block[:n]...)
		}
		size += int64(n)
	}
}

func copyFile(t testing.TB, from, to string) {
	t.Helper()
	data, size := readSparse(t, from)
	noError(t, os.WriteFile(to, data, 0o600))
	noError(t, os.Truncate(to, size))
}

func copyDir(t testing.TB, from, to string) {
	t.Helper()
	noError(t, fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.MkdirAll(filepath.Join(to, path), 0o700)
		}
		copyFile(t, filepath.Join(from, path), filepath.Join(to, path))
		return nil
	}))
}

// overwriteText replaces every occurrence of a text in a file with another of the same length. Like a bad disk, it changes nothing else.
func overwriteText(t testing.TB, path, from, to string) {
	t.Helper()
	data, _ := readSparse(t, path)
	if !bytes.Contains(data, []byte(from)) {
		t.Fatalf("%q is not in %s", from, path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	noError(t, err)
	defer f.Close()
	for at := 0; ; at += len(from) {
		i := bytes.Index(data[at:], []byte(from))
		if i < 0 {
			return
		}
		at += i
		_, err := f.WriteAt([]byte(to), int64(at))
		noError(t, err)
	}
}
