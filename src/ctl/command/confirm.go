package command

import (
	"context"
	"fmt"
	"strings"

	"quoin.dev/client"
	"quoin.dev/pkg/plain"
)

// confirm names the cluster, and asks whether to change it. It asks on stderr, which the operator sees even if the output is
// redirected. clientConfig must have been called.
func (a *app) confirm(ctx context.Context) (bool, error) {
	plain.Fprintf(a.Stderr, "This changes %s.\nProceed? [y/N] ", a.describeCluster(ctx))
	typed := make(chan string, 1)
	go func() {
		line, _ := a.stdinLimit().ReadLine(a.text) // the end of the input means no
		typed <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case line := <-typed:
		return line == "y" || line == "yes", nil
	case <-ctx.Done(): // the reading goroutine leaks until the process exits
		plain.Fprintln(a.Stderr)
		return false, ctx.Err()
	}
}

// describeCluster names the context and the endpoints. It adds the ID and the members if the cluster responds in time, because
// an endpoint may be a tunnel to any cluster.
func (a *app) describeCluster(ctx context.Context) string {
	text := "the cluster"
	if a.context != nil && !a.outsideContext {
		text += " of context " + a.context.name
	}
	text += " at " + strings.Join(a.lastConfig.Endpoints, ",")
	list, err := listMembers(ctx, a.lastConfig)
	if err != nil {
		return text
	}
	var names []string
	for _, m := range list.Members {
		if m.Name != "" {
			names = append(names, m.Name)
		}
	}
	return fmt.Sprintf("%s (ID %x; members: %s)", text, list.Header.GetClusterId(), strings.Join(names, ", "))
}

// listMembers needs no quorum, and does not use --command-timeout, which may allow hours.
func listMembers(ctx context.Context, cfg client.Config) (*client.MemberListResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.DialTimeout+leaderTimeout)
	defer cancel()
	cfg.Context = ctx
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.MemberList(ctx, client.WithSerializable())
}
