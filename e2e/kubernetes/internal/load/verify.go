package load

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/client"
)

// settleTimeout bounds each wait for the writer or the watcher to catch up.
const settleTimeout = time.Minute

// Report summarizes a load.
type Report struct {
	Acknowledged, Failed int
	// LongestGap is the longest time without a successful write. It began at GapStart.
	LongestGap time.Duration
	GapStart   time.Time
}

func (r Report) String() string {
	return fmt.Sprintf("%d writes acknowledged, %d failed; longest gap %s, from %s",
		r.Acknowledged, r.Failed, r.LongestGap.Round(time.Millisecond), r.GapStart.UTC().Format("15:04:05.000"))
}

// AwaitWrites waits until count more writes have been acknowledged.
func (l *Load) AwaitWrites(ctx context.Context, count int) error {
	want := len(l.Acknowledged()) + count
	return l.await(ctx, func() error {
		if len(l.acknowledged) < want {
			return fmt.Errorf("too few writes succeed; the last error: %w", l.writeErr)
		}
		return nil
	})
}

// Stop waits for one more successful write, so that an outage at the end counts, and stops the load. It verifies that the store has every
// acknowledged write, and that the watcher has received exactly the writes in the store, in order.
func (l *Load) Stop(ctx context.Context) (Report, error) {
	defer l.Close()
	if err := l.AwaitWrites(ctx, 1); err != nil {
		return Report{}, err
	}
	l.stopWriter()
	l.writers.Wait()
	report := Report{Acknowledged: len(l.acknowledged), Failed: l.failed}
	report.GapStart, report.LongestGap = longestGap(l.started, l.acknowledged)

	stored, revision, err := l.read(ctx, l.client)
	if err != nil {
		return report, err
	}
	err = l.await(ctx, func() error {
		if len(l.watched) < len(stored) && l.watchErr == nil {
			return fmt.Errorf("the watcher has received %d of %d writes", len(l.watched), len(stored))
		}
		return nil
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	return report, errors.Join(err, l.watchErr, checkStored(l.acknowledged, stored), checkWatched(l.watched, stored, revision))
}

// Verify checks that a store has the value of every acknowledged write. It ignores revisions, which a restore may change.
func (l *Load) Verify(ctx context.Context, c *client.Client) error {
	stored, _, err := l.read(ctx, c)
	if err != nil {
		return err
	}
	acknowledged := l.Acknowledged()
	for i, w := range acknowledged {
		acknowledged[i].Revision = stored[w.Key].Revision
	}
	return checkStored(acknowledged, stored)
}

// read returns the load's keys in a store, and the store's revision.
func (l *Load) read(ctx context.Context, c *client.Client) (map[string]Write, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	response, err := c.Get(ctx, l.prefix, client.WithPrefix())
	if err != nil {
		return nil, 0, fmt.Errorf("read the written keys: %w", err)
	}
	stored := map[string]Write{}
	for _, kv := range response.Kvs {
		stored[string(kv.Key)] = Write{Key: string(kv.Key), Value: string(kv.Value), Revision: kv.ModRevision}
	}
	return stored, response.Header.Revision, nil
}

// await polls check, with the mutex held, until it returns nil.
func (l *Load) await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		l.mu.Lock()
		err := check()
		l.mu.Unlock()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(writeInterval)
	}
}
