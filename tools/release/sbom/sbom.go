// Package sbom writes an SPDX document for an artifact, from the build information that the Go linker embeds in its binaries.
package sbom

import (
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdx/v2/common"
	"github.com/spdx/tools-golang/spdx/v2/v2_3"

	"quoin.dev/quoin/tools/internal/notices"
	"quoin.dev/quoin/tools/release/spec"
)

const (
	ourPrefix = "quoin.dev/"
	stdlib    = notices.Stdlib
	// noAssertion is SPDX's value for a field that makes no claim.
	noAssertion = "NOASSERTION"
	// purlCategory is the external reference category of package URLs.
	purlCategory = "PACKAGE-MANAGER"
)

// Artifact holds the paths of one release file and of the binaries that it contains.
type Artifact struct {
	File     string
	Binaries []string
	// Modules lists the modules that contribute data to the artifact without being linked into a binary.
	Modules []*debug.Module
}

// Write writes the document next to the artifact, with the suffix .spdx.json, and returns its path.
func Write(r *spec.Release, a Artifact) (string, error) {
	data, err := os.ReadFile(a.File)
	if err != nil {
		return "", err
	}
	modules, err := Modules(a)
	if err != nil {
		return "", err
	}
	licenses, err := notices.Licenses(r.Root)
	if err != nil {
		return "", err
	}
	doc := document(r, filepath.Base(a.File), sha256.Sum256(data), modules, licenses)
	var b bytes.Buffer
	if err := json.Write(doc, &b, json.Indent("  ")); err != nil {
		return "", err
	}
	name := a.File + ".spdx.json"
	return name, os.WriteFile(name, b.Bytes(), 0o644)
}

// Modules returns the modules that are linked into an artifact's binaries or contribute data to it, deduplicated and sorted by path. They
// include our own, and "stdlib" with the Go version.
func Modules(a Artifact) ([]*debug.Module, error) {
	modules := slices.Clone(a.Modules)
	for _, b := range a.Binaries {
		info, err := buildinfo.ReadFile(b)
		if err != nil {
			return nil, err
		}
		modules = append(modules, &info.Main, &debug.Module{Path: stdlib, Version: strings.TrimPrefix(info.GoVersion, "go")})
		modules = append(modules, info.Deps...)
	}
	return merged(modules), nil
}

// Dependencies returns the third-party modules, deduplicated.
func Dependencies(modules []*debug.Module) []*debug.Module {
	return slices.DeleteFunc(merged(modules), func(m *debug.Module) bool {
		return m.Path == stdlib || strings.HasPrefix(m.Path, ourPrefix)
	})
}

// merged returns each module once, sorted by path.
func merged(modules []*debug.Module) []*debug.Module {
	byPath := map[string]*debug.Module{}
	for _, m := range modules {
		if m.Path != "" {
			byPath[m.Path] = m
		}
	}
	all := make([]*debug.Module, 0, len(byPath))
	for _, m := range byPath {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b *debug.Module) int { return strings.Compare(a.Path, b.Path) })
	return all
}

func document(r *spec.Release, name string, sum [sha256.Size]byte, modules []*debug.Module, licenses map[string]string) *v2_3.Document {
	digest := hex.EncodeToString(sum[:])
	doc := &v2_3.Document{
		SPDXVersion:       v2_3.Version,
		DataLicense:       v2_3.DataLicense,
		SPDXIdentifier:    "DOCUMENT",
		DocumentName:      name,
		DocumentNamespace: fmt.Sprintf("https://spdx.org/spdxdocs/%s-%s", name, digest), // SPDX's prefix for creators without a website
		CreationInfo: &v2_3.CreationInfo{
			Created:  r.Time.Format("2006-01-02T15:04:05Z"),
			Creators: []common.Creator{{CreatorType: "Tool", Creator: "quoin-release-" + r.Version}},
		},
	}
	artifact := newPackage("Artifact", "quoin", r.Version)
	artifact.PackageFileName = name
	artifact.PackageChecksums = []common.Checksum{{Algorithm: common.SHA256, Value: digest}}
	artifact.PackageLicenseDeclared = "Apache-2.0"
	doc.Packages = append(doc.Packages, artifact)
	relate(doc, "DOCUMENT", common.TypeRelationshipDescribe, artifact.PackageSPDXIdentifier)
	for _, m := range modules {
		p := modulePackage(r, m)
		if license, ok := licenses[m.Path]; ok {
			p.PackageLicenseDeclared = license
		}
		doc.Packages = append(doc.Packages, p)
		relate(doc, artifact.PackageSPDXIdentifier, common.TypeRelationshipContains, p.PackageSPDXIdentifier)
	}
	return doc
}

// modulePackage describes a Go module. Our own modules have no version in a workspace, so they get the release's.
func modulePackage(r *spec.Release, m *debug.Module) *v2_3.Package {
	version := m.Version
	ours := strings.HasPrefix(m.Path, ourPrefix)
	if ours {
		version = "v" + r.Version
	}
	p := newPackage("Module-"+identifier(m.Path), m.Path, version)
	p.PackageExternalReferences = []*v2_3.PackageExternalReference{{
		Category: purlCategory, RefType: "purl", Locator: fmt.Sprintf("pkg:golang/%s@%s", m.Path, version),
	}}
	switch {
	case ours:
		p.PackageLicenseDeclared = "Apache-2.0"
		p.PackageSourceInfo = "commit " + r.Commit
	case m.Path == stdlib:
		p.PackageSourceInfo = "the Go toolchain"
	default:
		p.PackageSourceInfo = "go.sum " + m.Sum
	}
	return p
}

func newPackage(id, name, version string) *v2_3.Package {
	return &v2_3.Package{
		PackageName:               name,
		PackageSPDXIdentifier:     common.ElementID(id),
		PackageVersion:            version,
		PackageDownloadLocation:   noAssertion,
		IsFilesAnalyzedTagPresent: true,
		PackageLicenseConcluded:   noAssertion,
		PackageLicenseDeclared:    noAssertion,
		PackageCopyrightText:      noAssertion,
	}
}

func relate(doc *v2_3.Document, a common.ElementID, how string, b common.ElementID) {
	doc.Relationships = append(doc.Relationships, &v2_3.Relationship{
		RefA:         common.MakeDocElementID("", string(a)),
		RefB:         common.MakeDocElementID("", string(b)),
		Relationship: how,
	})
}

var notInIdentifiers = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// identifier replaces the characters of a module path that an SPDX identifier cannot contain.
func identifier(path string) string { return notInIdentifiers.ReplaceAllString(path, "-") }
