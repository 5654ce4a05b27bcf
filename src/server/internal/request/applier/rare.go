package applier

import "quoin.dev/pkg/rare"

var rareRejectedChange = rare.New("applier: a committed membership change was rejected")
