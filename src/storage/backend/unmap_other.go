//go:build !linux

package backend

import "errors"

// dropMapped is implemented only for Linux.
func dropMapped([]byte) error { return errors.ErrUnsupported }

// dropCached is implemented only for Linux.
func dropCached(string) {}
