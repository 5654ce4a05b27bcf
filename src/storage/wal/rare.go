package wal

import "quoin.dev/pkg/rare"

var (
	rareTornRecord      = rare.New("wal: the log ended in a torn record")
	rareReadOverwritten = rare.New("wal: a reader skipped overwritten entries")
)
