package vfs

const (
	DirectFlag      = directFlag
	DirectReadBytes = directReadBytes
)
