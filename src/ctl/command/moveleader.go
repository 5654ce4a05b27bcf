package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

// handoverReasonsWait is how long move-leader waits after the move for the metrics that it has requested before.
const handoverReasonsWait = 250 * time.Millisecond

func (a *app) moveLeaderCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "move-leader <transferee-member-id>",
		GroupID: groupMaintenance,
		Short:   "Transfer leadership to another member",
		Long: "Transfer leadership to another voting member.\n\n" +
			a.memberArgHelp("<transferee-member-id>") + "\n\n" +
			"--endpoints must include the current leader. If you do not know which member that is, list them all.\n\n" +
			"If the new leader is late or has a broken link, it will hand over again. The command then prints a warning.",
		Example: cli.Examples(a.Name,
			"move-leader node2 --endpoints=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"),
		ValidArgsFunction: a.completeMember(isVoter),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return cli.BadArgs("move-leader command needs 1 argument")
			}
			all := false
			t, err := a.target(cmd, &all)
			if err != nil {
				return err
			}
			return t.moveLeader(newMemberRef(args[0]))
		},
	}
}

func (t *target) moveLeader(member memberRef) error {
	leader, at, err := t.leader()
	switch {
	case at != "":
	case err != nil:
		return failed(err)
	default:
		return cli.Exit(cli.BadArguments, fmt.Errorf("no leader endpoint given at %v", t.endpoints))
	}
	c, err := dial(t.configFor(at))
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := t.app.requestContext()
	defer cancel()
	reasons := t.requestHandoverReasons(ctx, at)
	return t.app.withMember(ctx, c, member, func(to uint64) error {
		resp, err := c.MoveLeader(ctx, to)
		if err != nil {
			return failed(err)
		}
		err = t.out.MoveLeader(leader, to, resp)
		select {
		case byID := <-reasons:
			t.app.warnOfHandover(member.text, byID[to])
		case <-time.After(handoverReasonsWait):
		}
		return outputError(err)
	})
}

// requestHandoverReasons asks a member in the background which voters would hand over leadership.
func (t *target) requestHandoverReasons(ctx context.Context, endpoint string) <-chan map[uint64]diagnosis.HandoverReason {
	cfg := t.configFor(endpoint)
	reasons := make(chan map[uint64]diagnosis.HandoverReason, 1)
	go func() { reasons <- probe.HandoverReasons(ctx, cfg, endpoint) }()
	return reasons
}

// warnOfHandover prints nothing if there is no reason. The handover is not certain, since the cluster limits their number.
func (a *app) warnOfHandover(member string, reason diagnosis.HandoverReason) {
	const warning = "Warning: %s will probably hand over leadership again, because %s. %s\n"
	switch reason {
	case diagnosis.Late:
		plain.Fprintf(a.Stderr, warning, member, "it responds late to its peers", diagnosis.LateHostAdvice)
	case diagnosis.BrokenLink:
		plain.Fprintf(a.Stderr, warning, member, "it cannot reach another voting member", "Run `"+a.Name+" status` to find the broken link.")
	}
}

// leader returns the member ID and endpoint of the first member that reports being the leader. It queries all endpoints
// concurrently, so one that is down causes no delay. If it finds no leader, err is the error of a failed endpoint, if any. That
// endpoint may be the leader's.
func (t *target) leader() (id uint64, endpoint string, err error) {
	type answer struct {
		id    uint64
		at    string
		leads bool
		err   error
	}
	answers := make(chan answer, len(t.endpoints))
	for _, ep := range t.endpoints {
		go func() {
			id, leads, err := t.leads(ep)
			answers <- answer{id, ep, leads, err}
		}()
	}
	for range t.endpoints {
		a := <-answers
		if a.leads {
			return a.id, a.at, nil
		}
		if a.err != nil {
			err = a.err
		}
	}
	return 0, "", err
}

func (t *target) leads(ep string) (id uint64, yes bool, err error) {
	c, err := client.New(t.configFor(ep))
	if err != nil {
		return 0, false, err
	}
	defer c.Close()
	ctx, cancel := t.app.requestContext()
	defer cancel()
	resp, err := c.Status(ctx, ep)
	if err != nil {
		return 0, false, err
	}
	if resp.GetLeader() == 0 {
		return 0, false, fmt.Errorf("%s has no leader", ep)
	}
	id = resp.GetHeader().GetMemberId()
	return id, id == resp.GetLeader(), nil
}
