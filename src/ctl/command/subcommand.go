package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/pkg/plain"
)

// replacements maps commands of older etcdctl versions, and commands of the offline tool, to the command to use instead. $utl
// expands to the name of the offline tool, and $ctl to the name of this program.
var replacements = map[string]string{
	"snapshot restore": "$utl snapshot restore",
	"snapshot status":  "$utl snapshot status",
	"snapshot hashkv":  "$utl hashkv",
	"defrag data-dir":  "$utl defrag --data-dir", // a flag of defrag
	"hashkv":           "$ctl endpoint hashkv, or $utl hashkv for a file",
	"restore":          "$utl snapshot restore",
	"save":             "$ctl snapshot save",
	"wal":              "$utl wal",
	"bbolt":            "$utl bbolt",

	// The flags of the offline migrate.
	"migrate data-dir":       "$utl migrate",
	"migrate target-version": "$utl migrate",

	// The commands of the v2 API.
	"backup":         "$ctl snapshot save",
	"cluster-health": "$ctl endpoint health --cluster",
	"ls":             "$ctl get --prefix --keys-only",
	"mk":             "$ctl put",
	"mkdir":          "$ctl put (the v3 API has no directories)",
	"rm":             "$ctl del",
	"rmdir":          "$ctl del --prefix",
	"set":            "$ctl put",
	"setdir":         "$ctl put (the v3 API has no directories)",
	"update":         "$ctl put",
	"updatedir":      "$ctl lease",
	"exec-watch":     "$ctl watch",
	"import":         "$utl snapshot restore",
	"member rm":      "$ctl member remove",
	"user remove":    "$ctl user delete",
	"role remove":    "$ctl role delete",

	// The names of requests in the API.
	"delete": "$ctl del",
	"range":  "$ctl get",
}

// completionRequests are the commands that cobra adds when a shell asks for completions.
var completionRequests = []string{cobra.ShellCompRequestCmd, cobra.ShellCompNoDescRequestCmd}

// checkSubcommand returns an error if the subcommand is unknown or missing. Below the root, cobra would print the
// parent's help and report success. Under the name etcdctl, a missing subcommand is a request for that help. Unknown flags
// are ignored, since they may belong to a command that has moved.
//
// It parses the flags of root, so the caller cannot execute root afterwards.
func (a *app) checkSubcommand(root *cobra.Command, args []string) (*cobra.Command, error) {
	root.InitDefaultHelpCmd()
	cmd, rest, err := root.Find(args)
	if !cmd.HasSubCommands() {
		return cmd, nil
	}
	cmd.InitDefaultHelpFlag()
	flagErr := cmd.ParseFlags(rest) // reported later, when the command runs
	cmd.FParseErrWhitelist.UnknownFlags = true
	_ = cmd.ParseFlags(rest)
	words := cmd.Flags().Args()
	switch {
	case len(words) == 0 && (len(args) == 0 || flagErr != nil || cmd.Flags().Changed("help") || a.Name == etcdctlName):
		return cmd, nil
	case len(words) == 0:
		return cmd, &usageError{fmt.Errorf("%s requires a subcommand", cmd.CommandPath())}
	case slices.Contains(completionRequests, words[0]):
		return cmd, nil
	}
	return cmd, a.unknownCommand(cmd, words[0], err)
}

// unknownCommand returns the error for an unknown subcommand of cmd. findErr is cobra's error, if it has one.
func (a *app) unknownCommand(cmd *cobra.Command, word string, findErr error) error {
	name := strings.TrimPrefix(cmd.CommandPath()+" "+word, cmd.Root().Name()+" ")
	if place := a.replacementFor(name); place != "" {
		return fmt.Errorf("unknown command %q; use %s", name, place)
	}
	if findErr != nil { // it already includes suggestions
		return findErr
	}
	cmd.SuggestionsMinimumDistance = 2 // cobra's default for the root command
	text := fmt.Sprintf("unknown command %q for %q", word, cmd.CommandPath())
	if similar := cmd.SuggestionsFor(word); len(similar) > 0 {
		text += "\n\nDid you mean this?\n\t" + strings.Join(similar, "\n\t") + "\n"
	}
	return errors.New(text)
}

// replacementFor returns the command to use instead of name, or "" if there is none.
func (a *app) replacementFor(name string) string {
	return os.Expand(replacements[name], func(program string) string {
		switch {
		case program == "ctl":
			return a.Name
		case a.Name == etcdctlName:
			return "etcdutl"
		}
		return "quoinutl"
	})
}

// flagError wraps a flag parsing error. If the flag has moved, the error names its replacement.
func (a *app) flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if place := a.replacementFor(cmd.Name() + " " + unknown.GetSpecifiedName()); place != "" {
			return fmt.Errorf("%w: use %s", err, place)
		}
	}
	return &usageError{err}
}

// warn reports a mistake that does not fail the command, because scripts run with it on etcdctl.
func warn(stderr io.Writer, format string, args ...any) {
	plain.Fprintf(stderr, "Warning: %s\n", fmt.Sprintf(format, args...))
}

// atMost returns the first n arguments, and warns about the rest. It does not print them: they may be part of a secret value.
func atMost(n int, args []string, stderr io.Writer) []string {
	if len(args) <= n {
		return args
	}
	warn(stderr, "using only the first %d of %d arguments; quote an argument that contains spaces", n, len(args))
	return args[:n]
}

// ignoreArgs is noArgs for the commands whose arguments etcdctl ignores.
func ignoreArgs(cmd *cobra.Command, args []string) error {
	if err := noArgs(cmd, args); err != nil {
		warn(cmd.ErrOrStderr(), "%v", err)
	}
	return nil
}

// noArgs rejects all positional arguments. Ignoring one, such as an address after `defrag`, could do what the user
// did not intend.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := fmt.Sprintf("%s takes no arguments, but got %q", strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" "), args)
	if strings.Contains(args[0], ":") && cmd.InheritedFlags().Lookup("endpoints") != nil {
		text += "; did you mean --endpoints=" + args[0] + "?"
	}
	return badArgs(text)
}
