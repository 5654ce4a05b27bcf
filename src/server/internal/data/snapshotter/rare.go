package snapshotter

import "quoin.dev/pkg/rare"

var (
	rareInstallWhileTaking = rare.New("snapshotter: a snapshot was installed while a local one was being taken")
	rareSecondSnapshot     = rare.New("snapshotter: a snapshot arrived before the previous one was installed")
	rareDeposedSender      = rare.New("snapshotter: a leader was deposed while it prepared a snapshot")
)
