package command

import (
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/api/version"
	"quoin.dev/pkg/plain"
)

// etcdctlName is the program name that selects exact compatibility with etcdctl.
const etcdctlName = "etcdctl"

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		GroupID: groupUtility,
		Short:   "Print the program and API versions",
		Example: examples(a.Name, "version"),
		Args:    ignoreArgs,
		Run: func(*cobra.Command, []string) {
			plain.Fprintf(a.Stdout, "etcdctl version: %s\n", version.API)
			plain.Fprintf(a.Stdout, "API version: %s\n", version.API[:strings.LastIndexByte(version.API, '.')])
			if a.Name != etcdctlName {
				plain.Fprintf(a.Stdout, "quoinctl version: %s\n", version.Product)
			}
		},
	}
}

func (a *app) helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [command]",
		GroupID: groupUtility,
		Short:   "Show help for a command",
		Example: examples(a.Name, "help", "help endpoint status"),
		RunE: func(cmd *cobra.Command, args []string) error {
			about, err := a.checkSubcommand(cmd.Root(), append(args, "--help"))
			if err != nil {
				return err
			}
			about.InitDefaultHelpFlag()
			return about.Help()
		},
	}
}

func (a *app) completionCommand() *cobra.Command {
	args := cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)
	return &cobra.Command{
		Use:     "completion [bash|zsh|fish|powershell]",
		GroupID: groupUtility,
		Short:   "Print a shell completion script",
		Example: examples(a.Name,
			"completion bash > /etc/bash_completion.d/"+a.Name,
			"completion zsh > \"${fpath[1]}/_"+a.Name+"\"",
			"completion fish > ~/.config/fish/completions/"+a.Name+".fish",
			"completion powershell > "+a.Name+".ps1"),
		DisableFlagsInUseLine: true,
		ValidArgs:             []string{"bash", "zsh", "fish", "powershell"},
		Args: func(cmd *cobra.Command, names []string) error {
			if err := args(cmd, names); err != nil {
				return &usageError{err}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			switch root := cmd.Root(); args[0] {
			case "bash":
				err = root.GenBashCompletion(a.Stdout)
			case "zsh":
				err = root.GenZshCompletion(a.Stdout)
			case "fish":
				err = root.GenFishCompletion(a.Stdout, true)
			case "powershell":
				err = root.GenPowerShellCompletionWithDesc(a.Stdout)
			}
			return outputError(err)
		},
	}
}

func (a *app) optionsCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "options",
		GroupID: groupUtility,
		Short:   "List the global flags",
		Example: examples(a.Name, "options"),
		Args:    ignoreArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			plain.Fprintf(a.Stdout, "Global flags (each can also be set with an environment variable ETCDCTL_<NAME>):\n\n%s",
				plain.Block(visibleFlags(cmd.InheritedFlags()).FlagUsages()))
		},
	}
}

// examples prefixes each example line with the program name.
func examples(program string, lines ...string) string {
	for i, line := range lines {
		lines[i] = "  " + program + " " + line
	}
	return strings.Join(lines, "\n")
}
