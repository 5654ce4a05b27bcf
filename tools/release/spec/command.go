package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Platform is a pair of GOOS and GOARCH.
type Platform struct{ OS, Arch string }

func (p Platform) String() string { return p.OS + "/" + p.Arch }

// Dash returns OS-ARCH, the form that file names use.
func (p Platform) Dash() string { return p.OS + "-" + p.Arch }

// Binary returns a program's file name on the platform.
func (p Platform) Binary(program string) string {
	if p.OS == "windows" {
		return program + ".exe"
	}
	return program
}

// Build is one run of the compiler.
type Build struct {
	Platform Platform
	Programs []Program
	Debug    bool   // with symbols and DWARF
	Jobs     int    // parallel build actions; 0 uses Go's default
	Out      string // directory of the binaries
}

// Environment returns the variables that affect the build's output, as sorted NAME=value pairs.
func (r *Release) Environment(p Platform) []string {
	env := maps.Clone(r.Table.Environment)
	env["GOOS"], env["GOARCH"] = p.OS, p.Arch
	env["GOTOOLCHAIN"] = r.Go
	var list []string
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, name+"="+env[name])
	}
	return list
}

// Args returns the arguments of the go command. It must run in Root with go.work enabled: outside the workspace, the embedded build
// information differs, and so do the binaries.
func (r *Release) Args(b Build) []string {
	ldflags := r.Ldflags
	if b.Debug {
		ldflags = r.DebugLdflags
	}
	stamps := strings.NewReplacer("{commit}", r.Commit, "{version}", r.Version)
	args := append([]string{"build"}, r.Flags...)
	if b.Jobs > 0 {
		args = append(args, fmt.Sprintf("-p=%d", b.Jobs))
	}
	args = append(args, "-ldflags="+stamps.Replace(strings.Join(ldflags, " ")), "-o", b.Out)
	for _, p := range b.Programs {
		args = append(args, p.Package)
	}
	return args
}

// Shell returns the canonical command as a shell command line.
func (r *Release) Shell(b Build) string {
	words := append(r.Environment(b.Platform), "go")
	for _, arg := range r.Args(b) {
		if strings.ContainsAny(arg, " $") {
			arg = "'" + arg + "'"
		}
		words = append(words, arg)
	}
	return strings.Join(words, " ")
}
