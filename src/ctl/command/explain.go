package command

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/vfs"
)

// leaderTimeout is the timeout of checkLeader's Status requests, which members serve locally.
const leaderTimeout = time.Second

// explain returns the error message, as one line, with advice on what to do next. If reachable endpoints timed out, it checks whether they have
// a leader. endpoints defaults to those from the flags.
//
// When the program runs as etcdctl, the message stays unchanged because scripts match it. The details go to a log line instead,
// since etcdctl also logs one for a failed request.
func (a *app) explain(err error, endpoints ...string) string {
	text := vfs.ExplainAccess(err).Error()
	var unreachable *client.UnreachableError
	late := errors.Is(err, rpctypes.ErrTimeout) || errors.Is(err, context.DeadlineExceeded) && !errors.As(err, &unreachable)
	if late && len(a.lastConfig.Endpoints) > 0 {
		cfg := a.lastConfig
		if len(endpoints) > 0 {
			cfg.Endpoints = endpoints
		}
		cfg.Username, cfg.Password = "", "" // authentication needs a leader
		cfg.MaxUnaryRetries = 1             // "no leader" is the result, not a reason to retry
		if c, err := client.New(cfg); err == nil {
			defer c.Close()
			if why := checkLeader(a.ctx, c); why != nil {
				text += ": " + why.Error()
				if a.lastConfig.Username != "" && strings.Contains(text, " has no leader") {
					text += "; logging in with a password needs a quorum; run `" + a.Name + " status`"
				}
			}
		}
	}
	if errors.Is(err, rpctypes.ErrAuthFailed) && input.IsPadded(a.lastConfig.Password) {
		text += " (the quotes or spaces around the password are treated as part of it)"
	}
	if text = term.WithHints(text); strings.Contains(text, "certificate is valid for ") {
		text += " (use --tls-server-name to verify against another name)"
	}
	if errors.Is(err, rpctypes.ErrUserEmpty) && a.lastConfig.Username == "" {
		text += "; authenticate with --user"
	}
	if a.Name == etcdctlName && text != err.Error() {
		a.envLogger().Warn(text)
		text = err.Error()
	}
	return plain.Message(text)
}

// checkLeader returns an error that says why the client's endpoints cannot serve requests that need a quorum. It returns nil if
// any endpoint has a leader, or if no result is conclusive.
func checkLeader(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	endpoints := c.Endpoints()
	problems, hasLeader := make([]string, len(endpoints)), make([]bool, len(endpoints))
	var asking sync.WaitGroup
	for i, ep := range endpoints {
		asking.Go(func() {
			// A member that needs a login still rejects a request that requires a leader, since it checks that first.
			required := make(chan error, 1)
			go func() {
				_, err := c.Status(client.WithRequireLeader(ctx), ep)
				required <- err
			}()
			resp, err := c.Status(ctx, ep)
			var unreachable *client.UnreachableError
			switch {
			case err == nil && resp.GetLeader() == 0, err != nil && errors.Is(<-required, rpctypes.ErrNoLeader):
				problems[i] = ep + " has no leader"
			case err == nil:
				hasLeader[i] = true
			case errors.As(err, &unreachable):
				problems[i] = fmt.Sprint(unreachable.Endpoints[0])
			}
		})
	}
	asking.Wait()
	var reasons []string
	for i, text := range problems {
		if hasLeader[i] {
			return nil
		}
		if text != "" {
			reasons = append(reasons, text)
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}
