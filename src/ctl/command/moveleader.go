package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/pkg/cli"
)

func (a *app) moveLeaderCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "move-leader <transferee-member-id>",
		GroupID: groupMaintenance,
		Short:   "Transfer leadership to another member",
		Long: "Transfer leadership to another voting member.\n\n" +
			a.memberArgHelp("<transferee-member-id>") + "\n\n" +
			"--endpoints must include the current leader. If you do not know which member that is, list them all.",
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
	return t.app.withMember(ctx, c, member, func(to uint64) error {
		resp, err := c.MoveLeader(ctx, to)
		if err != nil {
			return failed(err)
		}
		return outputError(t.out.MoveLeader(leader, to, resp))
	})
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
