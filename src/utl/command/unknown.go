package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/plain"
)

// noArgs rejects all positional arguments. Ignoring one could do what the user did not intend.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%s takes no arguments, got %q", cmd.CommandPath(), args)
	}
	return nil
}

// ignoreArgs is noArgs for the commands whose arguments etcdutl ignores. It only warns.
func ignoreArgs(cmd *cobra.Command, args []string) error {
	if err := noArgs(cmd, args); err != nil {
		plain.Fprintln(cmd.ErrOrStderr(), "Warning:", err)
	}
	return nil
}

// unknownSubcommand returns an error if the subcommand of a command group is missing or unknown. In both cases cobra would print
// help and report success, so a script would continue as if the command had run.
func unknownSubcommand(root *cobra.Command, args []string) (*cobra.Command, error) {
	group, rest, err := root.Find(args)
	if err != nil || len(args) == 0 || group.Runnable() {
		return nil, nil // cobra handles these cases
	}
	group.InitDefaultHelpFlag()
	if help := group.Flags().Lookup("help"); group.ParseFlags(rest) != nil || help.Changed {
		return nil, nil
	}
	words := group.Flags().Args()
	switch {
	case len(words) == 0 && root.Name() == etcdutlName: // etcdutl also just prints help here
		return nil, nil
	case len(words) == 0:
		return group, &usageError{fmt.Errorf("%s requires a subcommand", group.CommandPath())}
	}
	group.SuggestionsMinimumDistance = 2 // cobra sets it only where it looks for suggestions itself
	if meant := group.SuggestionsFor(words[0]); len(meant) > 0 {
		return group, fmt.Errorf("unknown command %q for %q; did you mean %s?", words[0], group.CommandPath(), strings.Join(meant, " or "))
	}
	return group, fmt.Errorf("unknown command %q for %q", words[0], group.CommandPath())
}

// clientCommands lists commands of etcdctl and quoinctl.
var clientCommands = []string{
	"alarm", "auth", "compaction", "del", "downgrade", "elect", "endpoint", "get", "lease", "lock", "make-mirror", "member",
	"move-leader", "put", "role", "txn", "user", "watch",
}

// commandSuggestions maps names that users may try to the commands that they probably mean.
var commandSuggestions = map[string]string{
	"buckets": "bbolt buckets", "check": "bbolt check", "dump": "bbolt dump", "restore": "snapshot restore", "status": "snapshot status",
	"verify": "bbolt check",
}

// commandHint says what to use instead of a command that this program lacks or has dropped. It returns "" if it has no hint.
func (a *app) commandHint(cmd *cobra.Command) string {
	client := "quoinctl"
	if a.Name == etcdutlName {
		client = "etcdctl"
	}
	first, second := "", ""
	for _, arg := range a.Args {
		switch {
		case strings.HasPrefix(arg, "-"):
		case first == "":
			first = arg
		case second == "":
			second = arg
		}
	}
	switch {
	case cmd.Runnable():
		return ""
	case cmd.Name() == "snapshot" && second == "save":
		return fmt.Sprintf("To save a snapshot from a running member, run: %s snapshot save FILE", client)
	case cmd.HasParent():
		return ""
	case first == "backup":
		return fmt.Sprintf("The backup command was for etcd 2. To back up a running member, run: %s snapshot save FILE\n"+
			"To back up a stopped member, copy member/snap/db. Restore that copy with snapshot restore --skip-hash-check.", client)
	case commandSuggestions[first] != "":
		return fmt.Sprintf("For a file, use %s %s. For a running member, use %s.", a.Name, commandSuggestions[first], client)
	case slices.Contains(clientCommands, first):
		return fmt.Sprintf("This command needs a running cluster. Use: %s %s", client, first)
	}
	return ""
}
