package command

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/api/version"
	"quoin.dev/pkg/plain"
)

// etcdutlName is the program name that selects exact compatibility with etcdutl.
const etcdutlName = "etcdutl"

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the program and API versions",
		Example: examples(a.Name, "version"),
		Args:    ignoreArgs,
		Run: func(*cobra.Command, []string) {
			plain.Fprintf(a.Stdout, "etcdutl version: %s\n", version.API)
			plain.Fprintf(a.Stdout, "API version: %s\n", version.API[:strings.LastIndexByte(version.API, '.')])
			if a.Name != etcdutlName {
				plain.Fprintf(a.Stdout, "quoinutl version: %s\n", version.Product)
			}
		},
	}
}

func (a *app) helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [command]",
		Short:   "Show help for a command",
		Example: examples(a.Name, "help", "help snapshot restore"),
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if about == nil || err != nil || len(rest) > 0 {
				plain.Fprintf(a.Stderr, "%s", plain.Block(cmd.Root().UsageString()))
				return failed(fmt.Errorf("unknown help topic %q", strings.Join(args, " ")))
			}
			about.InitDefaultHelpFlag()
			return about.Help()
		},
	}
}

func (a *app) completionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "completion [bash|zsh|fish|powershell]",
		Short: "Print a shell completion script",
		Example: examples(a.Name,
			"completion bash > /etc/bash_completion.d/"+a.Name,
			"completion zsh > \"${fpath[1]}/_"+a.Name+"\"",
			"completion fish > ~/.config/fish/completions/"+a.Name+".fish",
			"completion powershell > "+a.Name+".ps1"),
		DisableFlagsInUseLine: true,
		ValidArgs:             []string{"bash", "zsh", "fish", "powershell"},
		Args:                  cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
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
