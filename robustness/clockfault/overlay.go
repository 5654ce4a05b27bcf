package clockfault

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"quoin.dev/quoin/internal/build"
)

//go:embed shift.go.txt
var shift []byte

// Overlay writes the files that build a binary with an adjustable clock to dir, and returns the file to pass to `go build -overlay`. base
// holds other file replacements that the build needs, and may be nil. Overlay patches the standard library of the Go toolchain that it
// finds, and fails if time.Now does not have the expected form.
func Overlay(dir string, base map[string]string) (file string, err error) {
	if file, err = overlay(dir, base); err != nil {
		return "", fmt.Errorf("clockfault: overlay: %w", err)
	}
	return file, nil
}

func overlay(dir string, base map[string]string) (string, error) {
	toolchain, err := build.FindToolchain(context.Background())
	if err != nil {
		return "", err
	}
	library := filepath.Join(toolchain.Root, "src", "time")
	original := filepath.Join(library, "time.go")
	source, err := os.ReadFile(cmp.Or(base[original], original))
	if err != nil {
		return "", err
	}
	if source, err = edit(source); err != nil {
		return "", fmt.Errorf("%s: %w", original, err)
	}
	replace := maps.Clone(base)
	if replace == nil {
		replace = map[string]string{}
	}
	for path, content := range map[string][]byte{original: source, filepath.Join(library, "lab_linux.go"): shift} {
		replace[path] = filepath.Join(dir, filepath.Base(path))
		if err := os.WriteFile(replace[path], content, 0o644); err != nil {
			return "", err
		}
	}
	return build.WriteOverlay(dir, replace)
}

// edit patches Now to use the shifted time. Now is the only function that converts the runtime's clock to a Time.
func edit(source []byte) ([]byte, error) {
	const unshifted, shifted = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n", "func Now() Time {\n\tsec, nsec, mono := labNow()\n"
	if n := bytes.Count(source, []byte("= runtimeNow()")); n != 1 || !bytes.Contains(source, []byte(unshifted)) {
		return nil, fmt.Errorf("expected Now to begin with a call of runtimeNow, the only one; found %d calls: "+
			"adapt the edit to this version of Go", n)
	}
	return bytes.Replace(source, []byte(unshifted), []byte(shifted), 1), nil
}
