package fence

import "quoin.dev/pkg/rare"

var (
	rareLost          = rare.New("fence: a member learned that it had forgotten something")
	rareRejoined      = rare.New("fence: a member got its vote back")
	rareSecondProcess = rare.New("fence: a second process of a member was rejected")
)
