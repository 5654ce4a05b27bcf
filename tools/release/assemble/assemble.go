// Package assemble makes a whole release: it compiles every program for every platform and puts the binaries into
// archives, packages and images. It adds the Helm chart, a bill of materials for each artifact, a statement of provenance, and sums of all.
package assemble

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"quoin.dev/quoin/tools/release/archive"
	"quoin.dev/quoin/tools/release/image"
	"quoin.dev/quoin/tools/release/internal/helmchart"
	"quoin.dev/quoin/tools/release/linuxpkg"
	"quoin.dev/quoin/tools/release/modproxy"
	"quoin.dev/quoin/tools/release/provenance"
	"quoin.dev/quoin/tools/release/sbom"
	"quoin.dev/quoin/tools/release/spec"
	"quoin.dev/quoin/tools/release/sums"
)

// Options of one run that do not change the bytes.
type Options struct {
	Out string // must not hold anything yet
	// Binaries, if set, holds PLATFORM/PROGRAM (with a dash in the platform) for everything that would be compiled, the
	// programs with symbols in PLATFORM/debug. It lets another builder compile and this one only pack.
	Binaries string
	Jobs     int    // of the compiler; 0 leaves that to Go
	Key      string // file of a private key that signs the sums; "" signs nothing
	// Progress takes a line for each step.
	Progress func(line string)
}

// run is the state of one release being made.
type run struct {
	*spec.Release
	Options
	ctx       context.Context
	stage     string // directory of what is compiled and generated on the way
	artifacts []sbom.Artifact
	layouts   map[image.Variant]layout
	// data are the modules that images hold data of.
	data  []*debug.Module
	start time.Time
}

// Release makes the release in o.Out.
func Release(ctx context.Context, r *spec.Release, o Options) error {
	if err := emptyDir(o.Out); err != nil {
		return err
	}
	stage, err := os.MkdirTemp("", "quoin-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	m := &run{Release: r, Options: o, ctx: ctx, stage: stage, layouts: map[image.Variant]layout{}, start: time.Now()}
	if err := Texts(r, stage); err != nil {
		return err
	}
	if m.data, err = m.dataModules(); err != nil {
		return err
	}
	for i, p := range r.Platforms {
		m.say("%d/%d %s", i+1, len(r.Platforms), p)
		if err := m.platform(p); err != nil {
			return err
		}
	}
	if err := m.writeLayouts(); err != nil {
		return err
	}
	if err := m.modules(); err != nil {
		return err
	}
	if err := m.chart(); err != nil {
		return err
	}
	return m.finish()
}

// platform makes everything that holds programs of one platform only.
func (m *run) platform(p spec.Platform) error {
	stage := filepath.Join(m.stage, p.Dash())
	binaries, err := m.compile(spec.Build{Platform: p, Programs: m.ProgramsFor(p), Out: filepath.Join(stage, "bin"), Jobs: m.Jobs})
	if err != nil {
		return err
	}
	name := fmt.Sprintf("quoin-%s-%s", m.Version, p.Dash())
	if err := m.archive(p, name, binaries); err != nil {
		return err
	}
	if p.OS != "linux" {
		return nil
	}
	for _, dir := range []string{"completions", "man"} {
		if err := os.Symlink(filepath.Join(m.stage, dir), filepath.Join(stage, dir)); err != nil {
			return err
		}
	}
	for _, format := range linuxpkg.Formats {
		file, err := linuxpkg.Write(m.Release, p, format, stage, m.Out)
		if err != nil {
			return err
		}
		// A prerelease's package version has a tilde. GitHub would replace it in the file name, which SHA256SUMS lists.
		published := filepath.Join(m.Out, strings.ReplaceAll(file, "~", "."))
		if err := os.Rename(filepath.Join(m.Out, file), published); err != nil {
			return err
		}
		m.made(sbom.Artifact{File: published, Binaries: paths(m.Programs, binaries)})
	}
	return m.images(p, binaries)
}

// modules packs the Go modules, so that programs can be made from them without a checkout.
func (m *run) modules() error {
	entries, err := modproxy.Entries(m.Root, m.Version, m.Time)
	if err != nil {
		return err
	}
	file := filepath.Join(m.Out, fmt.Sprintf("quoin-%s-modules.tar.gz", m.Version))
	if err := archive.Create(file, m.Time, entries); err != nil {
		return err
	}
	contents, err := modproxy.Contents(m.Root)
	if err != nil {
		return err
	}
	m.made(sbom.Artifact{File: file, Modules: contents})
	return nil
}

// chart packs the Helm chart.
func (m *run) chart() error {
	file, err := helmchart.Write(m.Release, m.Out)
	if err != nil {
		return err
	}
	m.made(sbom.Artifact{File: file})
	return nil
}

// finish writes what is about the artifacts.
func (m *run) finish() error {
	if err := copyFile(filepath.Join(m.Root, "release", "install.sh"), filepath.Join(m.Out, "install.sh"), 0o755); err != nil {
		return err
	}
	var modules []*debug.Module
	for _, a := range m.artifacts {
		if _, err := sbom.Write(m.Release, a); err != nil {
			return err
		}
		found, err := sbom.Modules(a)
		if err != nil {
			return err
		}
		modules = append(modules, found...)
	}
	if _, err := provenance.Write(m.Release, m.Out, sbom.Dependencies(modules)); err != nil {
		return err
	}
	if err := sums.Write(m.Out); err != nil {
		return err
	}
	if m.Key != "" {
		if err := sums.Sign(m.Out, m.Key); err != nil {
			return err
		}
	}
	m.say("%d artifacts, their SBOMs, the provenance and %s are in %s", len(m.artifacts), sums.File, m.Out)
	return nil
}

// made notes an artifact and tells its size.
func (m *run) made(a sbom.Artifact) {
	m.artifacts = append(m.artifacts, a)
	if info, err := os.Stat(a.File); err == nil {
		m.say("    %-44s %6.1f MB", filepath.Base(a.File), float64(info.Size())/1e6)
	}
}

func (m *run) say(format string, args ...any) {
	if m.Progress != nil {
		m.Progress(fmt.Sprintf("%5.0fs  ", time.Since(m.start).Seconds()) + fmt.Sprintf(format, args...))
	}
}
