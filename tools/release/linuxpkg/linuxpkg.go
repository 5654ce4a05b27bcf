// Package linuxpkg builds .deb and .rpm packages from release/nfpm.yaml.
package linuxpkg

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format

	"quoin.dev/quoin/tools/release/spec"
)

// Formats lists the package formats.
var Formats = []string{"deb", "rpm"}

// configFile is nfpm's configuration. In it, ${STAGE} is the directory of build outputs, and ${TOP} is the source tree.
const configFile = "release/nfpm.yaml"

// Write builds a platform's package in dir and returns its file name. stage contains bin/, completions/, doc/ and man/.
func Write(r *spec.Release, p spec.Platform, format, stage, dir string) (string, error) {
	data, err := os.ReadFile(filepath.Join(r.Root, configFile))
	if err != nil {
		return "", err
	}
	values := map[string]string{
		"ARCH": p.Arch, "VERSION": r.Version, "TOP": filepath.ToSlash(r.Root), "STAGE": filepath.ToSlash(stage),
	}
	c, err := nfpm.ParseWithEnvMapping(bytes.NewReader(data), func(name string) string { return values[name] })
	if err != nil {
		return "", fmt.Errorf("%s: %w", configFile, err)
	}
	info, err := c.Get(format)
	if err != nil {
		return "", err
	}
	info = nfpm.WithDefaults(info)
	info.MTime = r.Time
	// The checkout's timestamps and file modes must not leak into the package.
	for _, content := range info.Contents {
		if content.FileInfo == nil {
			content.FileInfo = new(files.ContentFileInfo)
		}
		content.FileInfo.MTime = r.Time
		switch {
		case content.Type == "symlink":
			content.FileInfo.Mode = 0o777
		case content.FileInfo.Mode == 0:
			content.FileInfo.Mode = 0o644 // the default is the source file's mode, which depends on the umask
		}
	}
	for _, script := range []*string{&info.Scripts.PostInstall, &info.Scripts.PreRemove, &info.Scripts.PostRemove} {
		*script = filepath.Join(r.Root, filepath.FromSlash(*script))
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return "", err
	}
	name := packager.ConventionalFileName(info)
	var b bytes.Buffer
	if err := packager.Package(info, &b); err != nil {
		return "", fmt.Errorf("%s for %s: %w", format, p, err)
	}
	return name, os.WriteFile(filepath.Join(dir, name), b.Bytes(), 0o644)
}
