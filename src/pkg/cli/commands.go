package cli

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/plain"
)

// Name returns etcdName if the binary at path is installed under that name, and otherwise ownName.
func Name(path, ownName, etcdName string) string {
	if strings.TrimSuffix(filepath.Base(path), ".exe") == etcdName {
		return etcdName
	}
	return ownName
}

// Examples returns the Example of a command. It prefixes each line with the program name.
func Examples(program string, lines ...string) string {
	prefix := "  " + program + " "
	return prefix + strings.Join(lines, "\n"+prefix)
}

// NotInEtcdMark ends the description of each command and flag that etcd's tools lack.
const NotInEtcdMark = " (Not in etcd)"

// NotInEtcd marks cmd as a command that etcd's tools lack, and returns it.
func NotInEtcd(cmd *cobra.Command) *cobra.Command {
	cmd.Short += NotInEtcdMark
	cmd.Long += "\n\nNot in etcd."
	return cmd
}

// VersionCommand returns a version command that prints the lines of the tool etcdName. Unless the program runs under that name, it
// adds a line with its own version. apiVersion has the form 3.7.0.
func VersionCommand(program, etcdName, apiVersion, ownVersion string) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the program and API versions",
		Example: Examples(program, "version"),
		Args:    IgnoreArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			out := cmd.OutOrStdout()
			plain.Fprintf(out, "%s version: %s\n", etcdName, apiVersion)
			plain.Fprintf(out, "API version: %s\n", apiVersion[:strings.LastIndexByte(apiVersion, '.')])
			if program != etcdName {
				plain.Fprintf(out, "%s version: %s\n", program, ownVersion)
			}
		},
	}
}

// HelpCommand returns a help command that fails for an unknown topic. Its own help shows exampleTopic.
func HelpCommand(program, exampleTopic string) *cobra.Command {
	return &cobra.Command{
		Use:     "help [command]",
		Short:   "Show help for a command",
		Example: Examples(program, "help", "help "+exampleTopic),
		RunE: func(cmd *cobra.Command, args []string) error {
			topic, err := checkSubcommand(cmd.Root(), args, true)
			if err != nil {
				return err
			}
			topic.InitDefaultHelpFlag()
			return topic.Help()
		},
	}
}

// CompletionCommand returns a completion command that takes the shell as an argument, as in etcd's tools.
func CompletionCommand(program string) *cobra.Command {
	return &cobra.Command{
		Use:   "completion [bash|zsh|fish|powershell]",
		Short: "Print a shell completion script",
		Example: Examples(program,
			"completion bash > /etc/bash_completion.d/"+program,
			"completion zsh > \"${fpath[1]}/_"+program+"\"",
			"completion fish > ~/.config/fish/completions/"+program+".fish",
			"completion powershell > "+program+".ps1"),
		DisableFlagsInUseLine: true,
		ValidArgs:             []string{"bash", "zsh", "fish", "powershell"},
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)(cmd, args); err != nil {
				return Usage(err)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch args[0] {
			case "bash":
				return OutputError(root.GenBashCompletion(out))
			case "zsh":
				return OutputError(root.GenZshCompletion(out))
			case "fish":
				return OutputError(root.GenFishCompletion(out, true))
			default:
				return OutputError(root.GenPowerShellCompletionWithDesc(out))
			}
		},
	}
}
