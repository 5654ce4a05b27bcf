package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An UnknownCommandError means that Group has no subcommand Name.
type UnknownCommandError struct {
	Group *cobra.Command
	Name  string

	similar []string
}

func (e *UnknownCommandError) Error() string {
	text := fmt.Sprintf("unknown command %q for %q", e.Name, e.Group.CommandPath())
	if len(e.similar) > 0 {
		text += "\n\nDid you mean this?\n\t" + strings.Join(e.similar, "\n\t") + "\n"
	}
	return text
}

// checkSubcommand returns the command that args select, and an error if its subcommand is unknown or missing. Below the root,
// cobra would print the group's help and report success, so a script would continue as if the command had run.
func checkSubcommand(root *cobra.Command, args []string, allowMissing bool) (*cobra.Command, error) {
	cmd, rest := find(root, args)
	if !cmd.HasSubCommands() {
		return cmd, nil
	}
	words, endsEarly := scanFlags(cmd, rest)
	if len(words) == 0 {
		if len(args) == 0 || endsEarly || allowMissing || cmd.Runnable() {
			return cmd, nil
		}
		return cmd, Usagef("%s requires a subcommand", cmd.CommandPath())
	}
	name := words[0]
	if name == cobra.ShellCompRequestCmd || name == cobra.ShellCompNoDescRequestCmd { // cobra adds these on demand
		return cmd, nil
	}
	cmd.SuggestionsMinimumDistance = 2 // cobra's default for the root command
	return cmd, &UnknownCommandError{Group: cmd, Name: name, similar: cmd.SuggestionsFor(name)}
}

// find returns the deepest command that args name, and the other arguments.
func find(root *cobra.Command, args []string) (*cobra.Command, []string) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var group *cobra.Command
	for {
		cmd, rest, _ := root.Find(args) // fails only for an unknown command, which the caller detects
		if cmd == group || !cmd.HasSubCommands() {
			return cmd, rest
		}
		// Until a group has these flags, cobra takes the subcommand after one for its value.
		group = cmd
		group.InitDefaultHelpFlag()
		group.InitDefaultVersionFlag()
	}
}

// scanFlags returns the positional arguments, without setting any flag. It skips unknown flags, which may belong to the command
// that was meant. endsEarly means that cobra will print the help, the version or an error about a flag.
func scanFlags(cmd *cobra.Command, args []string) (words []string, endsEarly bool) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.LocalFlags())
	flags.AddFlagSet(cmd.InheritedFlags())
	note := func(f *pflag.Flag, _ string) error {
		endsEarly = endsEarly || f.Name == "help" || f.Name == "version"
		return nil
	}
	if flags.ParseAll(args, note) != nil {
		endsEarly = true
		flags.ParseErrorsAllowlist.UnknownFlags = true
		_ = flags.ParseAll(args, note) // cobra reports the error
	}
	return flags.Args(), endsEarly
}

// NoArgs rejects all positional arguments. Ignoring one, such as an address, could do what the user did not intend.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	name := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
	hint := ""
	if strings.Contains(args[0], ":") && cmd.Flag("endpoints") != nil {
		hint = "; did you mean --endpoints=" + args[0] + "?"
	}
	return Usagef("%s takes no arguments, but got %q%s", name, args, hint)
}

// IgnoreArgs is NoArgs for the commands whose arguments etcd's tools ignore. It only warns.
func IgnoreArgs(cmd *cobra.Command, args []string) error {
	if err := NoArgs(cmd, args); err != nil {
		PrintWarning(cmd.ErrOrStderr(), "%v", err)
	}
	return nil
}
