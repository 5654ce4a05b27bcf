//go:build !linux

package wal

import "time"

// creationTime returns zero, which means unknown.
func creationTime(string) time.Time { return time.Time{} }
