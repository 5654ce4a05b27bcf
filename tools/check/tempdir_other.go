//go:build !linux

package main

func memoryTempDir() []string { return nil }
