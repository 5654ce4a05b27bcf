//go:build !linux

package wal

func onExt4(string) bool { return false }
