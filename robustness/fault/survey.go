//go:build linux

package fault

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/cluster"
	"quoin.dev/quoin/robustness/history"
)

const (
	readInterval = 200 * time.Millisecond
	readTimeout  = time.Second
)

// read reads all keys from one member, linearizably. Revision 0 means the current one.
func (l *loss) read(ctx context.Context, m *cluster.Member, revision int64) history.Reading {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	r := history.Reading{Member: m.Name, Call: l.Now(), Revision: revision}
	err := l.withClient(m, func(c *client.Client) error {
		response, err := c.Get(ctx, "\x00", client.WithFromKey(), client.WithRev(revision))
		if err != nil {
			return err
		}
		if revision == 0 {
			r.Revision = response.Header.Revision
		}
		digest := crc32.NewIEEE()
		for _, kv := range response.Kvs {
			fmt.Fprintf(digest, "%q %q %d %d %d\n", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Lease)
		}
		r.Digest = digest.Sum32()
		return nil
	})
	if r.Return = l.Now(); err != nil {
		r.Error = err.Error()
	}
	return r
}

// readEventually repeats a read until the member serves it or responds that it does not have the revision.
func (l *loss) readEventually(ctx context.Context, m *cluster.Member, revision int64) history.Reading {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	for {
		r := l.read(ctx, m, revision)
		final := r.Error == "" || strings.Contains(r.Error, rpctypes.ErrCompacted.Error()) || strings.Contains(r.Error, rpctypes.ErrFutureRev.Error())
		if final || !m.Running() || sleep.For(ctx, readInterval) != nil {
			return r
		}
	}
}

// readCopies rereads each up-to-date member at the revision that it had before the loss.
func (l *loss) readCopies(ctx context.Context) {
	for n := range l.loss.Copies {
		c := &l.loss.Copies[n]
		c.After = l.readEventually(ctx, l.upToDate[n], c.Before.Revision)
	}
}

// survey repeatedly reads from all running members for the given duration.
func (l *loss) survey(ctx context.Context, duration time.Duration) {
	l.surveyUntil(ctx, duration, func([]history.Reading) bool { return false })
}

func (l *loss) surveyUntilAllServe(ctx context.Context) {
	l.surveyUntil(ctx, recoveryTimeout, allServed)
}

func allServed(round []history.Reading) bool {
	return !slices.ContainsFunc(round, func(r history.Reading) bool { return r.Error != "" })
}

func (l *loss) surveyUntil(ctx context.Context, timeout time.Duration, done func(round []history.Reading) bool) {
	var readings []history.Reading
	for end := l.Now() + timeout; ; {
		running := slices.DeleteFunc(slices.Clone(l.all), func(m *cluster.Member) bool { return !m.Running() })
		round := make([]history.Reading, len(running))
		var reads sync.WaitGroup
		for n, m := range running {
			reads.Go(func() { round[n] = l.read(ctx, m, 0) })
		}
		reads.Wait()
		if readings = append(readings, round...); done(round) || l.Now() >= end || sleep.For(ctx, readInterval) != nil {
			break
		}
	}
	l.loss.Surveys = append(l.loss.Surveys, readings)
}

// writeToFork writes to the cluster that the victims have formed, if any. Its raft log then either stays shorter than that of the
// up-to-date members, or grows long enough for a snapshot to overwrite their data. The operator discards these writes.
func (l *loss) writeToFork(ctx context.Context) {
	const fewWrites, writers = 12, 32
	writes := int64(fewWrites)
	if l.random.IntN(3) < 2 {
		last, _ := lastIndex(l.upToDate[0].DataDir()) // an unreadable WAL is reported when the member fails to start
		writes += int64(last) + 200
	}
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout/2)
	defer cancel()
	var sent, acknowledged atomic.Int64
	err := l.withClient(l.Victims[0], func(c *client.Client) error {
		var group errgroup.Group
		for range writers {
			group.Go(func() error {
				for n := sent.Add(1); n <= writes; n = sent.Add(1) {
					if _, err := c.Put(ctx, "fork", fmt.Sprint(n)); err != nil {
						return err
					}
					acknowledged.Add(1)
				}
				return nil
			})
		}
		return group.Wait()
	})
	l.detail("%s acknowledged %d writes without %s", namesOf(l.Victims), acknowledged.Load(), namesOf(l.upToDate))
	if err != nil {
		l.detail("a write failed: %v", err)
	}
}
