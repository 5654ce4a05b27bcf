package proposal

import "quoin.dev/pkg/rare"

var (
	rareLost     = rare.New("proposal: a deposed leader proposed a lost request again")
	rareUnsent   = rare.New("proposal: a request that was never sent was retried")
	rareSkipped  = rare.New("proposal: a request was in flight while a snapshot was installed")
	rareApplyLag = rare.New("proposal: a request was rejected because of the apply lag")
)
