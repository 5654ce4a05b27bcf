//go:build linux

package runner

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/history"
)

// finalStateTimeout bounds how long members may take to reach the same revision and report their hashes after the workload stops.
const finalStateTimeout = 30 * time.Second

// finalStates returns the final state of each member, with its hash at the highest revision that any member has.
func (r *run) finalStates(ctx context.Context) []history.End {
	ctx, cancel := context.WithTimeout(ctx, finalStateTimeout)
	defer cancel()
	members := r.world.Cluster.Members()
	head := r.head(ctx, members)
	ends := make([]history.End, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		ends[i] = history.End{Member: m.Name, HashRevision: head}
		if dir, err := filepath.Rel(r.o.Dir, m.DataDir()); err == nil {
			ends[i].DataDir = dir
		}
		requests.Go(func() {
			if err := r.readFinalState(ctx, m, &ends[i]); err != nil {
				ends[i].Error = err.Error()
			}
		})
	}
	requests.Wait()
	return ends
}

// head returns the highest revision that any member has.
func (r *run) head(ctx context.Context, members []*cluster.Member) (head int64) {
	for _, m := range members {
		_ = r.withClient(m, func(c *client.Client) error {
			status, err := c.Status(ctx, m.ClientURL)
			if err == nil {
				head = max(head, status.Header.Revision)
			}
			return err
		})
	}
	return head
}

// readFinalState fills in end. It waits until the member has reached end.HashRevision before it requests the hash.
func (r *run) readFinalState(ctx context.Context, m *cluster.Member, end *history.End) error {
	return r.withClient(m, func(c *client.Client) error {
		list, err := c.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, listed := range list.Members {
			name := listed.Name
			if listed.IsLearner {
				name += " (learner)"
			}
			end.Members = append(end.Members, name)
		}
		slices.Sort(end.Members)
		for {
			status, err := c.Status(ctx, m.ClientURL)
			if err != nil {
				return err
			}
			if end.Revision = status.Header.Revision; end.Revision >= end.HashRevision {
				break
			}
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return fmt.Errorf("%s stays at revision %d, another member has %d", m.Name, end.Revision, end.HashRevision)
			}
		}
		hash, err := c.HashKV(ctx, m.ClientURL, end.HashRevision)
		if err != nil {
			return err
		}
		end.Hash, end.CompactRevision = hash.Hash, hash.CompactRevision
		return nil
	})
}

// withClient invokes call with a client that is connected to one member.
func (r *run) withClient(m *cluster.Member, call func(*client.Client) error) error {
	c, err := r.world.Cluster.Client(r.world.Access, m)
	if err != nil {
		return err
	}
	defer c.Close()
	return call(c)
}
