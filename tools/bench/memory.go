package main

import (
	"context"
	"errors"
	"time"

	"quoin.dev/quoin/internal/sleep"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
)

// holdTimeout bounds how long watchers are kept for a reading of memory.
const holdTimeout = 10 * time.Minute

// memory is residentMemory plus the size of the database.
func (r *runner) memory(ctx context.Context, m *member, each int64) (values, error) {
	v, err := r.residentMemory(ctx, m, each)
	if err != nil {
		return nil, err
	}
	size, err := m.databaseBytes()
	if err != nil {
		return nil, err
	}
	v[metricDatabase] = mebi(size)
	return v, nil
}

// residentMemory is that of the server some time after what came before, and what came since its start for each of so many things.
func (r *runner) residentMemory(ctx context.Context, m *member, each int64) (values, error) {
	settle := settleTime
	if r.options.quick {
		settle = settleQuick
	}
	if err := sleep.For(ctx, settle); err != nil {
		return nil, err
	}
	memory, err := proc.ReadMemory(m.PID())
	if err != nil {
		return nil, err
	}
	v := values{metricRSS: mebi(memory.RSS), metricAnon: mebi(memory.Anon)}
	if each > 0 {
		v[metricGrown] = mebi(memory.RSS - m.began.RSS)
		v[metricEach] = float64(memory.RSS-m.began.RSS) / float64(each)
	}
	return v, nil
}

// rangeMemory measures how far one request raises the memory. It restarts the server first, because the response would otherwise
// reuse heap that the fill has left behind.
func (r *runner) rangeMemory(ctx context.Context, m *member, row *row) (values, error) {
	if _, err := r.restart(ctx, m); err != nil {
		return nil, err
	}
	v, err := r.residentMemory(ctx, m, 0)
	if err != nil {
		return nil, err
	}
	spec := load.Spec{Address: m.address, Conns: 1, Clients: 1, Request: row.request, Ops: 1, Duration: jobTimeout}
	rise, err := proc.MeasureRise(m.PID(), time.Millisecond, func() error {
		res, err := r.generate(ctx, spec, nil)
		if err != nil {
			return err
		}
		if res.Errors > 0 {
			return errors.New(res.FirstError)
		}
		v[metricMax] = milliseconds(res.Max)
		return nil
	})
	v[metricAnonRise], v[metricRSSRise] = mebi(rise.Anon), mebi(rise.RSS)
	return v, err
}

// watchMemory is memory while watchers are open to which nothing happens.
func (r *runner) watchMemory(ctx context.Context, m *member, row *row) (v values, err error) {
	spec := load.Spec{Address: m.address, Access: m.access, Request: row.request, Watch: row.watch, Duration: holdTimeout}
	err = load.Hold(ctx, spec, func() error {
		v, err = r.memory(ctx, m, row.each)
		return err
	})
	return v, err
}
