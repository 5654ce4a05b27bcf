package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/pkg/sleep"
)

const (
	// A history is confirmed every confirmInterval, or less often if its last values are large.
	confirmInterval       = time.Second
	confirmBytesPerSecond = 64 << 10
	// A comparison reads all keys of both clusters. The next one waits compareRestFactor times as long as it took.
	compareRestFactor  = 1000
	minCompareInterval = 30 * time.Second
	maxCompareInterval = 24 * time.Hour
	// After a doubt, it waits only doubtRestFactor times as long.
	doubtRestFactor = 4
	// The revision of an idle prefix may be compacted until the next progress notification, by default for 10 minutes.
	compactionGrace = 15 * time.Minute
)

// guard confirms a history until it has diverged or ctx is done.
func (m *run) guard(ctx context.Context, h *history) error {
	var previous error
	for pause := confirmInterval; sleep.For(ctx, pause) == nil; {
		readBytes, err := h.confirm(ctx)
		pause = max(confirmInterval, time.Duration(readBytes/confirmBytesPerSecond)*time.Second)
		switch {
		case errors.Is(err, ErrDiverged):
			return err
		case err == nil || ctx.Err() != nil:
		case previous != nil:
			pause = max(pause, minCompareInterval)
		case errors.Is(err, errUnconfirmed):
			m.doubt()
		default:
			m.report("cannot check whether the %s still has its data: %v", h.name, err)
		}
		previous = err
	}
	return ctx.Err()
}

// doubt requests a comparison.
func (m *run) doubt() {
	select {
	case m.doubts <- struct{}{}:
	default:
	}
}

// awaitStart waits while the source is behind the start revision.
func (m *run) awaitStart(ctx context.Context) {
	behind := func() bool {
		_, err := m.from.get(ctx, m.from.firstKey(), client.WithRev(m.Revision), client.WithCountOnly())
		return errors.Is(err, rpctypes.ErrFutureRev)
	}
	if m.Revision <= 0 || !behind() {
		return
	}
	m.report("waiting for revision %d, which the source has not reached; if it was restored, restart the mirror without a start revision", m.Revision+1)
	for sleep.For(ctx, confirmInterval) == nil && behind() {
	}
}

// audit compares the clusters until ctx is done. It finds what guard cannot: restores before this run, and other writers. It only
// reports differences, since a destination may have keys of its own, and a start revision skips keys on purpose.
func (m *run) audit(ctx context.Context) {
	m.awaitStart(ctx)
	var previous differences
	var compactedSince time.Time // of the comparisons since the last complete one
	for failing := false; ; {
		d, took, err := m.compare(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil { // what it has found counts, but it disproves nothing
			d = differences{cmp.Or(d.wrong, previous.wrong), cmp.Or(d.extra, previous.extra)}
		}
		m.reportDifferences(previous, d)
		switch previous = d; {
		case err == nil:
			failing, compactedSince = false, time.Time{}
		case failing:
		case !errors.Is(err, rpctypes.ErrCompacted):
			m.report("cannot compare the destination with the source: %v", err)
			failing = true
		case compactedSince.IsZero():
			compactedSince = time.Now()
		case time.Since(compactedSince) >= compactionGrace:
			m.report("cannot compare the destination with the source: %v; compact less often", err)
			failing = true
		}
		rested := time.Now().Add(doubtRestFactor * took)
		interval := max(minCompareInterval, min(compareRestFactor*took, maxCompareInterval))
		if err != nil && !failing {
			interval = min(interval, compactionGrace)
		}
		select {
		case <-time.After(interval):
		case <-m.doubts:
			_ = sleep.For(ctx, time.Until(rested))
		case <-ctx.Done():
		}
	}
}

// differences describes destination keys.
type differences struct{ wrong, extra tally }

type tally struct {
	keys   int
	first  string
	digest uint32 // of all keys
}

func (t *tally) add(key string) {
	t.digest = crc32.Update(t.digest, crc32.IEEETable, []byte(key+"\x00"))
	if t.keys++; t.keys == 1 {
		t.first = key
	}
}

func (m *run) reportDifferences(previous, d differences) {
	if d.wrong.keys > 0 && d.wrong != previous.wrong {
		m.report("the destination differs from the source: keys are missing or have other values (%d, such as %q); "+
			"to copy them, restart the mirror without a start revision", d.wrong.keys, d.wrong.first)
	}
	if d.extra.keys > 0 && d.extra != previous.extra {
		m.report("the destination differs from the source: it has additional keys (%d, such as %q); "+
			"delete them if they are left from an earlier run or from before the source was restored", d.extra.keys, d.extra.first)
	}
	if d == (differences{}) && d != previous {
		m.report("the destination now equals the source")
	}
}

// compare reads both clusters at revisions that correspond. Copying pauses only while it finds those.
func (m *run) compare(ctx context.Context) (d differences, took time.Duration, err error) {
	var revision int64
	select {
	case revision = <-m.paused:
	case <-ctx.Done():
		return d, 0, ctx.Err()
	}
	now, err := m.to.get(ctx, m.to.firstKey(), client.WithRange(m.to.firstKey()+"\x00"), client.WithCountOnly())
	m.resume <- struct{}{}
	if err != nil {
		return d, 0, err
	}
	began := time.Now()
	from, to := newCursor(ctx, m.from, revision), newCursor(ctx, m.to, now.Header.GetRevision())
	for from.err == nil && to.err == nil && (from.kv != nil || to.kv != nil) {
		switch {
		case to.kv == nil || from.kv != nil && from.name < to.name:
			d.wrong.add(to.prefix + from.name)
			from.next(ctx)
		case from.kv == nil || to.name < from.name:
			d.extra.add(to.prefix + to.name)
			to.next(ctx)
		default:
			if !bytes.Equal(from.kv.Value, to.kv.Value) {
				d.wrong.add(to.prefix + to.name)
			}
			from.next(ctx)
			to.next(ctx)
		}
	}
	return d, time.Since(began), cmp.Or(from.err, to.err)
}

// A cursor steps through the mirrored keys of one cluster.
type cursor struct {
	kv   *mvccpb.KeyValue // nil at the end
	name string           // its key without the prefix
	err  error

	prefix string
	reader *pages.Reader
	rest   []*mvccpb.KeyValue
}

func newCursor(ctx context.Context, h *history, revision int64) *cursor {
	c := &cursor{prefix: h.prefix, reader: pages.New(h.get, h.prefix, revision)}
	c.next(ctx)
	return c
}

func (c *cursor) next(ctx context.Context) {
	for c.kv = nil; len(c.rest) == 0; {
		page, err := c.reader.Next(ctx)
		if err != nil {
			if err != io.EOF {
				c.err = err
			}
			return
		}
		c.rest = page.Kvs
	}
	c.kv, c.rest = c.rest[0], c.rest[1:]
	c.name = strings.TrimPrefix(string(c.kv.Key), c.prefix)
}
