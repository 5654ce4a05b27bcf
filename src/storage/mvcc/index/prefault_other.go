//go:build !linux

package index

// prefault takes the page faults of a new slice.
func prefault[T byte | uint64](s []T, _ bool) { clear(s) }
