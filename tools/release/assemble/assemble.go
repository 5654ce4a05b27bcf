// Package assemble builds a complete release. It compiles every binary for every platform, and packs the binaries into archives, packages
// and images. It adds the Helm chart, an SBOM for each artifact, a provenance statement, and checksums of all files.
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

// Options are the settings of a run that do not affect the artifacts' bytes.
type Options struct {
	Out string // output directory; must be empty or not exist
	// Binaries, if set, is a directory of binaries from another builder, which are packed instead of compiled. It contains OS-ARCH/PROGRAM
	// for each binary, and OS-ARCH/debug/PROGRAM for those with symbols.
	Binaries string
	Jobs     int    // parallel compiler jobs; 0 uses Go's default
	Key      string // path of the private key that signs the checksums; "" disables signing
	// Progress is called with one line for each step.
	Progress func(line string)
}

// run is the state of one release build.
type run struct {
	*spec.Release
	Options
	ctx       context.Context
	stage     string // directory for intermediate files
	artifacts []sbom.Artifact
	layouts   map[image.Variant]layout
	// data lists the modules whose data the images contain.
	data  []*debug.Module
	start time.Time
}

// Release builds the release in o.Out.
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
		m.logf("%d/%d %s", i+1, len(r.Platforms), p)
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

// platform builds all artifacts that are specific to one platform.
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
	for _, dir := range []string{"completions", "man", manualDir} {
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
		m.addArtifact(sbom.Artifact{File: published, Binaries: paths(m.Programs, binaries)})
	}
	return m.images(p, binaries)
}

// modules packs the Go modules, so that users can build against them without a checkout.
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
	m.addArtifact(sbom.Artifact{File: file, Modules: contents})
	return nil
}

// chart packs the Helm chart.
func (m *run) chart() error {
	file, err := helmchart.Write(m.Release, m.Out)
	if err != nil {
		return err
	}
	m.addArtifact(sbom.Artifact{File: file})
	return nil
}

// finish adds install.sh, the SBOMs, the provenance, the checksums and their signature.
func (m *run) finish() error {
	if err := Installer(m.Release, m.Out); err != nil {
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
	m.logf("%d artifacts, their SBOMs, the provenance and %s are in %s", len(m.artifacts), sums.File, m.Out)
	return nil
}

// addArtifact records an artifact and reports its size.
func (m *run) addArtifact(a sbom.Artifact) {
	m.artifacts = append(m.artifacts, a)
	if info, err := os.Stat(a.File); err == nil {
		m.logf("    %-44s %6.1f MB", filepath.Base(a.File), float64(info.Size())/1e6)
	}
}

func (m *run) logf(format string, args ...any) {
	if m.Progress != nil {
		m.Progress(fmt.Sprintf("%5.0fs  ", time.Since(m.start).Seconds()) + fmt.Sprintf(format, args...))
	}
}
