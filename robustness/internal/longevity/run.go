// Package longevity ages one cluster, and records whether it stays correct and keeps its size and speed.
//
// Most faults of age follow counts, not the clock. So a run repeats one round: clients come and go while the cluster goes through
// elections, restarts and maintenance. The amount of data and the number of clients are constant, but no name is used twice. After each
// round the cluster is brought to the same state of rest, verified and sampled. Whatever then differs between samples is due to age.
//
// The run keeps no history in memory, only the expected keys. Package aging evaluates its record.
package longevity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/longevity/aging"
)

// DefaultConnections makes a round take about 20 seconds.
const DefaultConnections = 480

// Options configure a run. All are required.
type Options struct {
	Server history.Binary
	// Utl is the path of quoinutl or etcdutl, and Backup that of quoin-backup.
	Utl, Backup string
	// Dir is an empty directory, given as an absolute path.
	Dir string
	// Duration is the time after which no round starts.
	Duration time.Duration
	// Connections is the number of client connections in a round.
	Connections int
	// Seed determines the leaders and the damage.
	Seed     uint64
	Progress io.Writer
}

type run struct {
	Options
	*journal
	*cluster
	random  *rand.Rand // only for the goroutine that injects faults
	round   int
	writers []*writer
	streams *streams
	// compactAt is the revision at the end of the previous round.
	compactAt int64
}

// Run runs the scenario and writes its record to o.Dir. The server's failures go into the record. An error means that the run could not
// start, or was interrupted.
func Run(ctx context.Context, o Options) error {
	file, err := os.OpenFile(filepath.Join(o.Dir, aging.RecordFile), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer file.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &run{
		Options: o, cluster: &cluster{}, random: rand.New(rand.NewPCG(o.Seed, 0)),
		journal: &journal{began: time.Now(), record: json.NewEncoder(file), progress: o.Progress},
	}
	defer r.shutDown()
	if err := r.bootstrap(ctx); err != nil {
		return fmt.Errorf("start the cluster: %w", err)
	}
	idle, _, err := r.scrape(ctx, r.member(permanent).Member)
	if err != nil {
		return err
	}
	r.write(aging.Entry{Start: &aging.Start{Server: o.Server.Name + " " + o.Server.Version, Seed: o.Seed, Idle: idle}})
	if err := r.startClients(ctx); err != nil {
		return fmt.Errorf("start the clients: %w", err)
	}
	defer r.streams.close()
	r.report(ctx, "the run cannot continue", r.age(ctx, idle))
	return errors.Join(ctx.Err(), r.writeError())
}

func (r *run) startClients(ctx context.Context) (err error) {
	for id := range writers {
		r.writers = append(r.writers, &writer{run: r, id: id})
	}
	if err := r.changeUser(ctx); err != nil {
		return err
	}
	if err := r.startBackup(ctx); err != nil {
		return err
	}
	r.streams, err = r.openStreams(ctx)
	return err
}

// age runs all rounds. It continues after a failure as long as all members serve.
func (r *run) age(ctx context.Context, idle aging.Metrics) error {
	for r.round = 1; r.round == 1 || r.elapsed() < r.Duration; r.round++ {
		var load sync.WaitGroup
		for _, w := range r.writers {
			load.Go(func() { r.report(ctx, "client", w.work(ctx)) })
		}
		load.Go(func() { r.report(ctx, "permanent stream of watchers", r.streams.cycleWatchers(r.round, r.Connections)) })
		r.injectFaults(ctx)
		load.Wait()
		if err := r.checkProcesses(ctx); err != nil {
			return err
		}
		r.report(ctx, "come to rest", r.rest(ctx))
		r.report(ctx, "verify", r.verify(ctx))
		r.report(ctx, "sample", r.sample(ctx))
	}
	return r.finish(ctx, idle)
}
