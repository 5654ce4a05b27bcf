package command

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap/zapcore"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

func (a *app) healthCommand(cluster *bool) *cobra.Command {
	return &cobra.Command{
		Use:   "health",
		Short: "Check the health of each endpoint",
		Long: "Check the health of each endpoint with a linearizable read, which needs a quorum.\n\n" +
			"An endpoint is healthy if the read succeeds and no alarm is active. Listing the alarms is a write, so a\n" +
			"member with a stalled disk is unhealthy. \"permission denied\" counts as a successful read. The\n" +
			"endpoints are checked in parallel. The exit code is 1 if any is unhealthy.",
		Example: cli.Examples(a.Name, "endpoint health", "endpoint health --cluster --command-timeout=1s"),
		Args:    cli.IgnoreArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := a.target(cmd, cluster)
			if err != nil {
				return err
			}
			list := t.health()
			if err := outputError(t.out.Health(list)); err != nil {
				return err
			}
			for _, h := range list {
				if h.Error != "" {
					return cli.Exit(cli.Failure, errors.New("unhealthy cluster"))
				}
			}
			return nil
		},
	}
}

// health probes all endpoints at once, so that one that is down does not delay the others.
func (t *target) health() []printer.Health {
	t.app.Stderr = zapcore.Lock(zapcore.AddSync(t.app.Stderr)) // each probe may report why it waits
	answers := make(chan printer.Health, len(t.endpoints))
	for _, ep := range t.endpoints {
		go func() { answers <- t.probe(ep) }()
	}
	var list []printer.Health
	for range t.endpoints {
		list = append(list, <-answers)
	}
	return list
}

func (t *target) probe(ep string) printer.Health {
	h := printer.Health{Endpoint: ep}
	c, err := client.New(t.configFor(ep))
	if err != nil {
		h.Error = err.Error()
		return h
	}
	defer c.Close()

	start := time.Now()
	err = t.request(c, nil, true, func(ctx context.Context) error {
		_, err := c.Get(ctx, probe.HealthKey)
		h.Took = time.Since(start).String()
		if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
			return err
		}
		h.Error = alarms(ctx, c)
		return nil
	})
	if err != nil {
		h.Error = t.app.explain(requestError(err), ep)
	}
	h.Healthy = h.Error == ""
	return h
}

func alarms(ctx context.Context, c *client.Client) string {
	resp, err := c.AlarmList(ctx)
	if err != nil {
		return "Unable to fetch the alarm list"
	}
	if len(resp.GetAlarms()) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("Active Alarm(s): ")
	for _, m := range resp.GetAlarms() {
		switch m.GetAlarm() {
		case pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT:
			b.WriteString(m.GetAlarm().String() + " ")
		default:
			b.WriteString("UNKNOWN ")
		}
	}
	return b.String()
}
