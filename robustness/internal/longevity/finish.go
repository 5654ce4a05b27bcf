package longevity

import (
	"context"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/longevity/aging"
)

const finalScrapes = 5

// finish records the metrics for the alerts. It then disconnects all clients, and waits for the permanent member to become idle.
func (r *run) finish(ctx context.Context, idle aging.Metrics) (err error) {
	r.report(ctx, "restore the backup", r.checkBackup(ctx))
	var end aging.End
	if end.Targets, err = r.scrapeAll(ctx); err != nil {
		return err
	}
	r.streams.close()
	r.report(ctx, "stop quoin-backup", r.backup.Stop())
	for began := time.Now(); ; {
		if end.Idle, _, err = r.scrape(ctx, r.member(permanent).Member); err != nil {
			return err
		}
		if len(end.Idle.Unreleased(idle)) == 0 || time.Since(began) > stepTimeout {
			r.write(aging.Entry{End: &end})
			return nil
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (r *run) scrapeAll(ctx context.Context) ([]aging.Target, error) {
	processes := []*launch.Member{r.backup}
	targets := []aging.Target{{Job: "quoin-backup", Instance: r.backup.Name, Began: time.Now()}}
	for _, m := range r.all() {
		processes = append(processes, m.Member)
		targets = append(targets, aging.Target{Job: "quoin", Instance: m.Name, Began: time.Now()})
	}
	for range finalScrapes {
		if err := sleep.For(ctx, time.Second); err != nil {
			return nil, err
		}
		for i, p := range processes {
			series, _, err := r.scrape(ctx, p)
			if err != nil {
				return nil, err
			}
			targets[i].Scrapes = append(targets[i].Scrapes, series)
		}
	}
	return targets, nil
}
