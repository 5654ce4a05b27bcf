package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/internal/sleep"
)

const (
	backupTimeout = 30 * time.Minute
	// incrementInterval is the default of quoin-backup's --every.
	incrementInterval = 10 * time.Second
)

// backupRun is one measurement of a backup row.
type backupRun struct {
	runner *runner
	member *member
	remote *remote
	row    *row
	round  int
	dir    string // for all that the tools write
}

func (r *runner) backup(ctx context.Context, m *member, row *row, round int) (values, error) {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	server, err := newRemote(m.address)
	if err != nil {
		return nil, err
	}
	defer server.conn.Close()
	status, err := server.status(ctx)
	if err != nil {
		return nil, err
	}
	b := &backupRun{runner: r, member: m, remote: server, row: row, round: round, dir: filepath.Join(m.dir, row.name)}
	if err := os.Mkdir(b.dir, 0o700); err != nil {
		return nil, err
	}
	syscall.Sync()
	v, err := row.backup(b, ctx)
	if err := errors.Join(err, os.RemoveAll(b.dir)); err != nil {
		return nil, err
	}
	v[metricDatabase] = mebi(status.DbSize)
	return v, nil
}

func (b *backupRun) path(name string) string { return filepath.Join(b.dir, name) }

// compare runs two commands that create output in turn, -rounds times. It reports median times, and the peak memory of ours.
func (b *backupRun) compare(ctx context.Context, output string, peak metric, ours, etcds []string) (values, error) {
	var seconds [2][]float64
	var peaks [2]float64
	for range b.runner.options.rounds {
		for i, command := range [][]string{ours, etcds} {
			syscall.Sync() // or this command's fsync would wait for the removal of the previous output
			cost, err := b.tool(ctx, command[0], command[1:]...)
			if err := errors.Join(err, os.RemoveAll(output)); err != nil {
				return nil, err
			}
			seconds[i], peaks[i] = append(seconds[i], cost.seconds), max(peaks[i], cost.peakMiB)
		}
	}
	job, reference := median(seconds[0]), median(seconds[1])
	return values{metricJob: job, metricReference: reference, metricRelative: job / reference, peak: peaks[0]}, nil
}

func (b *backupRun) unverified(ctx context.Context) (values, error) {
	return b.once(ctx, "--verify=false")
}

func (b *backupRun) verified(ctx context.Context) (values, error) {
	return b.once(ctx, "--verify=true")
}

func (b *backupRun) once(ctx context.Context, flag string) (values, error) {
	// The first reader would otherwise pay for mapping the member's pages.
	if _, err := b.runner.snapshot(ctx, b.member); err != nil {
		return nil, err
	}
	out := b.path("copies")
	return b.compare(ctx, out, metricOncePeak, []string{"quoin-backup", "once", flag}, []string{"etcdctl", "snapshot", "save", out})
}

// restore gives etcdutl a snapshot of the state that quoin-backup rebuilds from a copy and increments.
func (b *backupRun) restore(ctx context.Context) (values, error) {
	run, err := b.following(ctx, b.addRevisions)
	if err != nil {
		return nil, err
	}
	snapshot, out := b.path("snapshot"), b.path("restored")
	if _, err := b.tool(ctx, "etcdctl", "snapshot", "save", snapshot); err != nil {
		return nil, err
	}
	v, err := b.compare(ctx, out, metricRestorePeak,
		[]string{"quoin-backup", "restore", "--data-dir", out}, []string{"etcdutl", "snapshot", "restore", snapshot, "--data-dir", out})
	if err != nil {
		return nil, err
	}
	v[metricRunPeak] = run.peakMiB
	return v, nil
}

// addRevisions puts random values. The generator repeats one value, which an increment would compress to nothing.
func (b *backupRun) addRevisions(ctx context.Context) error {
	return b.runner.inParallel(ctx, bulkClients, b.row.total, func(ctx context.Context, i int64) error {
		put := &etcdserverpb.PutRequest{Key: fmt.Appendf(nil, "/increment/%021d", i), Value: make([]byte, b.row.request.ValueBytes)}
		rand.Read(put.Value)
		_, err := b.remote.kv.Put(ctx, put)
		return err
	})
}

// memory lets run start from an empty destination too, so that its peak includes a full copy and a verification.
func (b *backupRun) memory(ctx context.Context) (values, error) {
	once, err := b.tool(ctx, "quoin-backup", "once", "--verify=false")
	if err := errors.Join(err, os.RemoveAll(b.path("copies"))); err != nil {
		return nil, err
	}
	run, err := b.following(ctx, b.addRevisions)
	if err != nil {
		return nil, err
	}
	restore, err := b.tool(ctx, "quoin-backup", "restore", "--data-dir", b.path("restored"))
	return values{metricOncePeak: once.peakMiB, metricRunPeak: run.peakMiB, metricRestorePeak: restore.peakMiB}, err
}

func (b *backupRun) putsDuringCopy(ctx context.Context) (values, error) {
	return b.putsDuring(ctx, "once")
}

func (b *backupRun) putsDuringSlowCopy(ctx context.Context) (values, error) {
	return b.putsDuring(ctx, "once", "--max-rate=50MB/s")
}

func (b *backupRun) putsDuring(ctx context.Context, args ...string) (values, error) {
	before, err := b.runner.load(ctx, b.member, b.row, b.round)
	if err != nil {
		return nil, err
	}
	var once toolCost
	during, err := b.runner.loadDuring(ctx, b.member, *b.row, b.round, backupTimeout, func(ctx context.Context) (err error) {
		once, err = b.tool(ctx, "quoin-backup", args...)
		return err
	})
	v := latencyGrowth(before, during)
	v[metricJob], v[metricOncePeak] = once.seconds, once.peakMiB
	return v, err
}

// putsDuringRun measures for long enough to include the upload of an increment.
func (b *backupRun) putsDuringRun(ctx context.Context) (values, error) {
	before, err := b.runner.load(ctx, b.member, b.row, b.round)
	if err != nil {
		return nil, err
	}
	var during values
	run, err := b.following(ctx, func(ctx context.Context) (err error) {
		during, err = b.runner.loadDuring(ctx, b.member, *b.row, b.round, backupTimeout, func(ctx context.Context) error {
			return sleep.For(ctx, max(incrementInterval, b.runner.options.duration))
		})
		return err
	})
	v := latencyGrowth(before, during)
	v[metricRunPeak] = run.peakMiB
	return v, err
}

func latencyGrowth(before, during values) values {
	return values{
		metricP99: during[metricP99], metricP99Before: before[metricP99], metricP99Growth: during[metricP99] / before[metricP99],
		metricMax: during[metricMax], metricMaxBefore: before[metricMax], metricOps: during[metricOps],
	}
}
