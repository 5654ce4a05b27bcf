package command

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/replace"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
)

func (a *app) memberReplaceCommand() *cobra.Command {
	var f runbookFlags
	var o replace.Options
	var peerURLs, clientURLs string
	cmd := &cobra.Command{
		Use:   "replace <name or ID> [options]",
		Short: "Replace a member with a new one",
		Long: "Replace a member whose machine or data is lost. The command:\n\n" +
			"  1. removes the old member.\n" +
			"  2. adds a learner with the same URLs, or with those given.\n" +
			"  3. prints the settings for the new machine. It copies the shared ones from a running member.\n" +
			"  4. waits until you have started the new member and it has caught up.\n" +
			"  5. promotes it.\n\n" +
			"It needs a quorum, and never costs it; a member counts only if it responds at its client URL. A healthy member\n" +
			"is replaced only if --peer-urls differs from its own, and is then removed last. If the member has already been\n" +
			"removed, give --peer-urls.\n\n" + runbookHelp + "\n\n" +
			"An unfinished replacement is recorded in $XDG_STATE_HOME/quoinctl, or ~/.local/state/quoinctl. To continue on\n" +
			"another machine, give --peer-urls.",
		Example: cli.Examples(a.Name,
			"member replace node2 --dry-run",
			"member replace node2",
			"member replace node2 --peer-urls=https://10.0.0.4:2380",
			"member replace node2 --settings-file=/etc/default/quoin --no-wait"),
		ValidArgsFunction: a.completeMember(anyMember),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) != 1 || strings.TrimSpace(args[0]) == "" {
				return cli.BadArgs("member replace takes the name or ID of one member; give new URLs with --peer-urls")
			}
			if strings.ContainsAny(o.Name, "=,") || strings.ContainsFunc(o.Name, unicode.IsSpace) {
				return cli.BadArgs("--name must not contain spaces, = or commas")
			}
			if o.PeerURLs, err = replace.ParseURLs(splitList(peerURLs)); err != nil {
				return cli.Exit(cli.BadArguments, fmt.Errorf("--peer-urls: %w", err))
			}
			if o.ClientURLs, err = replace.ParseURLs(splitList(clientURLs)); err != nil {
				return cli.Exit(cli.BadArguments, fmt.Errorf("--client-urls: %w", err))
			}
			o.Member, o.JournalDir = strings.TrimSpace(args[0]), a.stateDir()
			return a.runbook(cmd, f, func(ctx context.Context, cluster *admin.Cluster, runner *term.Runner) error {
				return replace.Run(ctx, cluster, runner, o)
			})
		},
	}
	f.register(cmd)
	fs := cmd.Flags()
	fs.StringVar(&peerURLs, "peer-urls", "", "comma-separated peer URLs of the new member (default: those of the old one)")
	fs.StringVar(&clientURLs, "client-urls", "", "comma-separated client URLs of the new member (default: the old one's, at the new host)")
	fs.StringVar(&o.Name, "name", "", "name of the new member (default: that of the old one)")
	fs.StringVar(&o.SettingsFile, "settings-file", "",
		"also write the settings to this file, as YAML if it is named *.yaml; an existing one is kept as a copy")
	fs.BoolVar(&o.NoWait, "no-wait", false, "stop after printing the settings; run the command again once the member has started")
	fs.BoolVar(&o.Learner, "learner", false, "do not promote the new member, as for a standby")
	return cmd
}

// stateDir returns where this user's runs keep files for later ones, or "" if the environment names no home directory.
func (a *app) stateDir() string {
	const name = "quoinctl"
	if dir := cmp.Or(a.getenv("XDG_STATE_HOME"), a.getenv("LOCALAPPDATA")); dir != "" {
		return filepath.Join(dir, name)
	}
	if home := a.getenv("HOME"); home != "" {
		return filepath.Join(home, ".local", "state", name)
	}
	return ""
}
