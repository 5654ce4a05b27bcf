package watch

import "quoin.dev/pkg/rare"

var rareCompactedWhileBehind = rare.New("watch: a compaction overtook a watcher that was catching up")
