// Package modproxy packs the Go modules of the repository in the layout that a module proxy serves, so that the go command installs from
// a directory:
//
//	GOPROXY=file://DIR,$(go env GOPROXY) go install quoin.dev/server/cmd/quoin@vX
package modproxy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"quoin.dev/quoin/tools/internal/workspace"
	"quoin.dev/quoin/tools/release/archive"
)

// license is the file in the repository root that is added to every module.
const license = "LICENSE"

// Modules returns the modules that other projects may require.
func Modules(root string) (out []*workspace.Module, err error) {
	w, err := workspace.Load(root)
	if err != nil {
		return nil, err
	}
	for _, m := range w.Released() {
		if m.Dir != "." { // tools and tests
			out = append(out, m)
		}
	}
	return out, nil
}

// Contents returns the same modules as Modules, in the form that an SBOM needs.
func Contents(root string) (out []*debug.Module, err error) {
	modules, err := Modules(root)
	for _, m := range modules {
		out = append(out, &debug.Module{Path: m.Path})
	}
	return out, err
}

// Entries returns the proxy's files for a version, which has no leading v. The go command builds the same zip from a release's tag, so a
// module has the same checksum from either source.
func Entries(root, version string, t time.Time) ([]archive.Entry, error) {
	modules, err := Modules(root)
	if err != nil {
		return nil, err
	}
	version = "v" + version
	info, err := json.Marshal(struct {
		Version string
		Time    time.Time
	}{version, t.UTC()})
	if err != nil {
		return nil, err
	}
	var out []archive.Entry
	for _, m := range modules {
		escaped, err := module.EscapePath(m.Path)
		if err != nil {
			return nil, err
		}
		gomod, err := m.GoMod(version)
		if err != nil {
			return nil, err
		}
		packed, err := pack(root, m, version, gomod)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.Path, err)
		}
		for name, data := range map[string][]byte{"list": []byte(version + "\n"), version + ".info": info, version + ".mod": gomod, version + ".zip": packed} {
			out = append(out, archive.Entry{Name: path.Join(escaped, "@v", name), Mode: 0o644, Data: data})
		}
	}
	return out, nil
}

// pack returns the zip of a module.
func pack(root string, m *workspace.Module, version string, gomod []byte) ([]byte, error) {
	dir := filepath.Join(root, filepath.FromSlash(m.Dir))
	checked, err := zip.CheckDir(dir)
	if err := errors.Join(err, checked.Err()); err != nil {
		return nil, err
	}
	files := []zip.File{file{name: license, from: filepath.Join(root, license)}}
	for _, from := range checked.Valid {
		name, err := filepath.Rel(dir, from)
		if err != nil {
			return nil, err
		}
		f := file{name: filepath.ToSlash(name), from: from}
		if name == "go.mod" {
			f.data = gomod
		}
		files = append(files, f)
	}
	var out bytes.Buffer
	if err := zip.Create(&out, module.Version{Path: m.Path, Version: version}, files); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// file implements zip.File. It stores the file at the path from under name.
type file struct {
	name, from string
	data       []byte // if set, replaces the file's contents
}

func (f file) Path() string { return f.name }

// Lstat implements zip.File. zip.Create rejects content that is larger than the reported size.
func (f file) Lstat() (fs.FileInfo, error) {
	info, err := os.Lstat(f.from)
	if err != nil || f.data == nil {
		return info, err
	}
	return resized{info, int64(len(f.data))}, nil
}

type resized struct {
	fs.FileInfo
	size int64
}

func (r resized) Size() int64 { return r.size }

// Open implements zip.File.
func (f file) Open() (io.ReadCloser, error) {
	if f.data != nil {
		return io.NopCloser(bytes.NewReader(f.data)), nil
	}
	return os.Open(f.from)
}
