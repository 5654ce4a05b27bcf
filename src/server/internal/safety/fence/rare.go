package fence

import "quoin.dev/pkg/rare"

var (
	rareLost          = rare.New("fence: a member learned that it had forgotten something")
	rareRejoined      = rare.New("fence: a member got its vote back")
	rareResumed       = rare.New("fence: a rolled-back majority resumed from the longest log")
	rareSecondProcess = rare.New("fence: a second process of a member was rejected")
)
