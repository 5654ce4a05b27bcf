package history

import "fmt"

// Binary is an executable that a run used.
type Binary struct {
	// Name is quoin, etcd or other for a server, and the file name for a companion such as quoin-proxy.
	Name string `json:"name"`
	// Version and Commit come from the binary's own version output.
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	Path    string `json:"path"`
	// SHA256 is empty if the file could not be read.
	SHA256 string `json:"sha256"`
}

// String describes the binary in one line.
func (b Binary) String() string {
	if b.SHA256 == "" {
		return b.Path + " (not found or not executable)"
	}
	commit := ""
	if b.Commit != "" {
		commit = ", commit " + b.Commit
	}
	return fmt.Sprintf("%s %s (%s%s, sha256 %s)", b.Name, b.Version, b.Path, commit, b.SHA256)
}

// Lab identifies the build of quoin-lab that produced a record.
type Lab struct {
	Version string `json:"version"`
	Commit  string `json:"commit"`
}

// String describes the build in one line.
func (l Lab) String() string { return fmt.Sprintf("quoin-lab %s (commit %s)", l.Version, l.Commit) }
