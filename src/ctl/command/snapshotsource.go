package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
)

// snapshotSource chooses among several endpoints: the voting member with a leader that has applied the most.
func snapshotSource(ctx context.Context, cfg client.Config) (string, error) {
	statuses, errs := make([]*client.StatusResponse, len(cfg.Endpoints)), make([]error, len(cfg.Endpoints))
	var asking sync.WaitGroup
	for i, endpoint := range cfg.Endpoints {
		asking.Go(func() { statuses[i], errs[i] = statusAt(ctx, cfg, endpoint) })
	}
	asking.Wait()
	best, cluster := -1, uint64(0)
	for i, s := range statuses {
		id := s.GetHeader().GetClusterId()
		cluster = cmp.Or(cluster, id)
		switch {
		case errs[i] != nil:
		case id != cluster:
			return "", fmt.Errorf("the endpoints belong to different clusters, %x and %x; name one endpoint", cluster, id)
		case s.IsLearner:
			errs[i] = errors.New("it is a learner")
		case s.Leader == 0:
			errs[i] = errors.New("it has no leader")
		case slices.ContainsFunc(s.Errors, func(text string) bool { return !strings.Contains(text, "NOSPACE") }):
			errs[i] = errors.New(strings.Join(s.Errors, "; "))
		case best < 0 || s.RaftAppliedIndex > statuses[best].RaftAppliedIndex:
			best = i
		}
	}
	if best >= 0 {
		return cfg.Endpoints[best], nil
	}
	for i, endpoint := range cfg.Endpoints {
		errs[i] = fmt.Errorf("  %s: %w", endpoint, errs[i])
	}
	return "", fmt.Errorf("no endpoint is known to be up to date; to save a member's data anyway, name only its endpoint:\n%w", errors.Join(errs...))
}

// statusAt does not use --command-timeout, which may allow hours for the download.
func statusAt(ctx context.Context, cfg client.Config, endpoint string) (status *client.StatusResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.DialTimeout+originTimeout)
	defer cancel()
	cfg.Endpoints, cfg.Context = []string{endpoint}, ctx
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	err = admin.WhileReachable(ctx, c, cfg.DialTimeout, func(ctx context.Context) (err error) {
		status, err = c.Status(ctx, "")
		return err
	})
	return status, err
}
