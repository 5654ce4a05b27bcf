// Package sibling finds the other programs of a release.
package sibling

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// Find returns the path of a program. It looks next to this executable, where releases put it, and then in PATH.
func Find(program string) (string, error) {
	name := program
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	if own, err := os.Executable(); err == nil {
		if real, err := filepath.EvalSymlinks(own); err == nil { // etcd is a link to quoin
			own = real
		}
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(own), name)); err == nil {
			return path, nil
		}
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("cannot find %s in this executable's directory or in PATH; "+
			"install it from the same release archive or package as quoin", program)
	}
	return path, nil
}
