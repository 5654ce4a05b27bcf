//go:build !unix

package objstore

// adoptOwner does nothing, because files inherit the directory's access list.
func adoptOwner(string, ...string) {}
