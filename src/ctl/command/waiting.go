package command

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/term"
)

// leaderCheckTicks is the number of connection checks per leader check.
const leaderCheckTicks = 5

// reportStalls prints to stderr why a command without a timeout is stalled: no member is reachable or, with
// needsLeader, no member has a leader. It prints once per outage, above line if line is not nil. The caller must
// call stop before it closes the client.
func (a *app) reportStalls(c *client.Client, line *term.ProgressLine, needsLeader bool) (stop func()) {
	ctx, cancel := context.WithCancel(a.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(max(a.flags.dialTimeout, time.Second))
		defer tick.Stop()
		var leader error
		for told, ticks := false, 0; ; ticks++ {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if needsLeader && ticks%leaderCheckTicks == 0 {
				leader = checkLeader(ctx, c)
			}
			err := cmp.Or(c.Unreachable(), leader)
			if err != nil && !told && ctx.Err() == nil {
				line.Print(a.Stderr, fmt.Sprintf("Still trying: %v", err))
			}
			told = err != nil
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
