package reconfig

import "quoin.dev/pkg/rare"

var rareToldRemoved = rare.New("reconfig: a member learned of its removal from a peer")
