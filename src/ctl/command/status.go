package command

import (
	"errors"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/diagnosis"
	"quoin.dev/ctl/internal/probe"
	"quoin.dev/pkg/human"
)

func (a *app) clusterStatusCommand() *cobra.Command {
	var forceHash bool
	cmd := &cobra.Command{
		Use:     "status",
		GroupID: groupMaintenance,
		Short:   "Tells whether the cluster is healthy, and how many members may fail",
		Long: "Asks all members, those of --endpoints and those that these know, and begins with a verdict:\n\n" +
			"  healthy      everything is as it should be\n" +
			"  degraded     all requests are served, and something needs care\n" +
			"  at risk      all requests are served until the next member fails\n" +
			"  unavailable  changes are refused, nothing is served, or members hold different data\n\n" +
			"Then come the reasons, and a line for each member; lag is how many entries of the log it is behind the leader, latency\n" +
			"how long it took to answer. A member that is down does not delay the others: each has --command-timeout to answer.\n" +
			"The exit code is 0 if the cluster is healthy, 1 if it is degraded or at risk, 2 if it is unavailable or not to be\n" +
			"judged.\n\n" +
			"The members' revisions are always compared. Their hashes are compared if the database has at most " + human.Bytes(probe.MaxHashBytes) + " in use\n" +
			"and the user has the role root; otherwise a note says that they were not.",
		Example: examples(a.Name,
			"status",
			"status --endpoints=10.0.0.1:2379 --command-timeout=1s",
			"status --force-hash --command-timeout=5m",
			"status --write-out=yaml"),
		RunE: func(cmd *cobra.Command, args []string) error {
			verdict, err := a.clusterStatus(cmd, args, forceHash)
			if err != nil {
				return withCode(exitTrouble, err)
			}
			switch verdict {
			case diagnosis.Healthy:
				return nil
			case diagnosis.Unavailable:
				return exit(exitTrouble, nil)
			default:
				return exit(failure, nil)
			}
		},
	}
	cmd.Flags().BoolVar(&forceHash, "force-hash", false, "compare hashes whatever the database size, and wait --command-timeout for them")
	return cmd
}

func (a *app) clusterStatus(cmd *cobra.Command, args []string, forceHash bool) (diagnosis.Verdict, error) {
	if len(args) > 0 {
		return 0, errors.New("status takes no arguments; --endpoints says where to begin")
	}
	out, err := a.setup(cmd, false)
	if err != nil {
		return 0, err
	}
	cfg, err := a.clientConfig()
	if err != nil {
		return 0, err
	}
	p := probe.New(cfg, a.flags.commandTimeout)
	defer p.Close()
	p.ForceHash = forceHash
	facts, err := p.Facts()
	if err != nil {
		return 0, err
	}
	report := diagnosis.Judge(facts)
	return report.Verdict, outputError(out.Report(report))
}
