package datadir

import "quoin.dev/pkg/rare"

var (
	rareTornFounding = rare.New("datadir: the first write to the log was torn")
	rareEmptyLog     = rare.New("datadir: a member restarted with an empty log")
	rareCommitBehind = rare.New("datadir: the commit index was behind the database")
)
