package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/lease"
)

// checkSteady fails if a request fails in a cluster that is slow, but has no fault.
const checkSteady = "steady"

const (
	// defaultHeartbeat is also the highest round-trip time that the default timeouts suit.
	defaultHeartbeat = 100 * time.Millisecond
	// slowSync is the sync time from which a disk counts as slow.
	slowSync = 30 * time.Millisecond
)

// slow reports whether the links or the disks are slow throughout the run.
func (s Setup) slow() bool { return s.RoundTrip > 0 || s.Sync >= slowSync }

// slowdown returns the factor for all durations that the simulator, its clients and its checks state for a fast cluster.
func (s Setup) slowdown() int { return int(max(s.RoundTrip/defaultHeartbeat, 1+s.Sync/slowSync)) }

func (s Setup) stretch(d time.Duration) time.Duration { return d * time.Duration(s.slowdown()) }

// sleep gives the members as much time as d would in a fast cluster.
func (w *world) sleep(d time.Duration) { time.Sleep(w.setup.stretch(d)) }

// playSteady starts all members, and sends concurrent writes, linearizable reads and lease renewals through each. None is retried.
func (w *world) playSteady() bool {
	const rounds = 4
	all, writer := w.members(), w.newKeyWriter()
	release(all...)
	if !w.awaitServing(all) || !w.awaitLogins(all) {
		return false
	}
	w.logAll("every request must succeed")
	grant := longLease()
	w.expectSuccess("a lease grant", anyOf(all...), func(m *machine) error { return m.propose(&pb.InternalRaftRequest{LeaseGrant: grant}) })
	requests := []struct {
		name string
		send func(*machine) error
	}{
		{"a write", writer.writeOrSkip},
		{"a read", writer.readOnce},
		{"a renewal", func(m *machine) error { return m.renew(lease.ID(grant.ID)) }},
	}
	var clients sync.WaitGroup
	for _, m := range all {
		for _, r := range requests {
			for range rounds {
				clients.Go(func() {
					time.Sleep(rand.N(rounds * w.setup.commitTime()))
					w.expectSuccess(r.name, m, r.send)
				})
			}
		}
	}
	clients.Wait()
	return !w.failed()
}

// commitTime is about how long a leader needs to commit an entry.
func (s Setup) commitTime() time.Duration { return s.RoundTrip + 2*s.Latency + s.Sync }

func longLease() *pb.LeaseGrantRequest { return &pb.LeaseGrantRequest{ID: rand.Int64() | 1, TTL: 3600} }

func (w *world) expectSuccess(what string, m *machine, send func(*machine) error) {
	w.steadyRequests++
	if err := send(m); err != nil {
		w.violation(checkSteady, "expected %s through %s to succeed without faults, found at %v: %v", what, m.name, w.now(), err)
	}
}

func (l keyWriter) writeOnce(m *machine) error {
	key, err := m.put()
	if err == nil {
		l.written[key] = true
	}
	return err
}

// writeOrSkip is like writeOnce. But a follower may get its own write in a snapshot, which holds no response. It must then report the
// outcome as unknown before the request times out, and have the key.
func (l keyWriter) writeOrSkip(m *machine) error {
	begun := time.Now()
	key, err := m.put()
	if errors.Is(err, errs.ErrTooManyRequests) && m.exceedsApplyLag() {
		return nil
	}
	if err != nil && !(errors.Is(err, errs.ErrTimeout) && time.Since(begun) < m.config().RequestTimeout()) {
		return err
	}
	if l.written[key] = true; err != nil {
		return l.readOnce(m)
	}
	return nil
}

// exceedsApplyLag reports whether the member must refuse writes. Some seeds set --max-apply-lag below the number of concurrent writes.
func (m *machine) exceedsApplyLag() bool {
	if m.process == nil || m.process.member == nil {
		return false
	}
	s := m.process.member.Status()
	return s.Commit > s.Applied+uint64(m.config().Limits.MaxApplyLag)
}

func (l keyWriter) readOnce(m *machine) error {
	acknowledged := maps.Clone(l.written)
	found, _, err := m.read()
	if missing := missingKeys(found, acknowledged); err == nil && len(missing) > 0 {
		return fmt.Errorf("it lacks the acknowledged writes %v", missing)
	}
	return err
}

func (m *machine) renew(id lease.ID) error {
	return m.call(func(ctx context.Context, running *member.Member) error {
		_, err := running.Leases.Renew(ctx, id)
		return err
	})
}
