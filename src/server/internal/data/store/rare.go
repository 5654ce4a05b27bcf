package store

import "quoin.dev/pkg/rare"

var (
	rareInterruptedInstall      = rare.New("store: startup completed the installation of a snapshot")
	rareInstallDuringDefrag     = rare.New("store: a snapshot was installed during a defragmentation")
	rareInstallDuringCompaction = rare.New("store: a snapshot was installed during a compaction")
)
