//go:build linux

package fault

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/greedy"
)

// GreedyStore is the data that greedy faults read: 20 MB. The runner writes it before the first fault.
var GreedyStore = greedy.Store{Keys: 20_000}

// greedyTimeout bounds a greedy fault that is never healed.
const greedyTimeout = 24 * time.Hour

// largeWrites limits the loads that write large values to about 150 MB per fault. The lab keeps the whole WAL. It also keeps the whole
// history, because compaction could cancel the watches that record it.
var largeWrites = map[string]struct{ clients, requests int }{"big-put": {100, 1}, "rewrite": {1, 500}}

func bounded(load greedy.Load) greedy.Load {
	if limit, ok := largeWrites[load.Name]; ok {
		load.Clients, load.Requests = limit.clients, limit.requests
	}
	return load
}

// greedyKinds returns one fault type for each load of package greedy.
func greedyKinds() (kinds []Kind) {
	for _, load := range greedy.Loads() {
		load = bounded(load)
		kinds = append(kinds, Kind{
			Name: "greedy-" + load.Name, What: "starts a polite client, and greedy clients of which each " + load.What,
			Usual: load.Clients, Unit: "clients", Needs: Needs{Memory: true},
			inject: func(ctx context.Context, i *Injection) error {
				return i.each(func(m *cluster.Member) error {
					i.overload(ctx, m, load.WithClients(i.Step.Amount))
					return nil
				})
			},
		})
	}
	return kinds
}

// overload runs a load against a member until the fault is healed.
func (i *Injection) overload(ctx context.Context, m *cluster.Member, load greedy.Load) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	_, endpoint, _ := strings.Cut(m.ClientURL, "://")
	var running sync.WaitGroup
	var result greedy.Result
	var err error
	running.Go(func() {
		result, err = greedy.Run(ctx, greedy.Options{Endpoint: endpoint, Store: GreedyStore, Duration: greedyTimeout, KeepHistory: true}, load)
	})
	// The counts are complete only when the clients have stopped, so the proof also heals the fault.
	i.addProof(func(context.Context) (string, error) {
		cancel()
		running.Wait()
		if err != nil {
			return "", err
		}
		i.Overloaded(i.Kind.Name, m, result)
		c := result.Greedy
		if c.Finished+c.Refused+c.Retried+c.Stalled+c.Bytes == 0 && result.Polite.Errors == 0 {
			return "", fmt.Errorf("%s neither served nor rejected a request: %s", m.Name, c)
		}
		return fmt.Sprintf("%s; the polite client's put p99 was %s", c, result.Polite.PutP99.Round(100*time.Microsecond)), nil
	})
}
