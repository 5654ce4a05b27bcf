package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/ctl/command"
)

// notInEtcd ends the description of each command and flag that etcdctl lacks.
const notInEtcd = " (Not in etcd)"

// commands has a heading and a table for each group of quoinctl --help.
func commands() (string, error) {
	var b strings.Builder
	root := command.Manual("quoinctl")
	for _, group := range root.Groups() {
		fmt.Fprintf(&b, "## %s\n\n| command | description | flags |\n|---|---|---|\n", group.Title)
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID {
				writeCommand(&b, cmd, false)
			}
		}
		b.WriteString("\n")
	}
	return strings.TrimSuffix(b.String(), "\n"), nil
}

// writeCommand writes a row for cmd, or for each of its subcommands. added is true below a command that etcdctl lacks.
func writeCommand(b *strings.Builder, cmd *cobra.Command, added bool) {
	summary, marked := strings.CutSuffix(cmd.Short, notInEtcd)
	added = added || marked
	if cmd.HasAvailableSubCommands() {
		for _, sub := range cmd.Commands() {
			writeCommand(b, sub, added)
		}
		return
	}
	if !cmd.IsAvailableCommand() {
		return
	}
	var flags []string
	list := func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, emphasize(code("--"+f.Name), added || strings.HasSuffix(f.Usage, notInEtcd)))
		}
	}
	cmd.LocalFlags().VisitAll(list)
	cmd.InheritedFlags().VisitAll(list) // the global flags are hidden
	usage := strings.NewReplacer("quoinctl ", "", " [options]", "", " [flags]", "").Replace(cmd.UseLine())
	fmt.Fprintf(b, "| %s | %s | %s |\n", emphasize(code(usage), added), prose(summary), strings.Join(flags, " "))
}

func globalFlags() (string, error) {
	return flagTable(command.Manual("quoinctl").PersistentFlags()), nil
}

func flagTable(flags *pflag.FlagSet) string {
	var b strings.Builder
	b.WriteString("| flag | default | description |\n|---|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		usage, added := strings.CutSuffix(f.Usage, notInEtcd)
		fmt.Fprintf(&b, "| %s | %s | %s |\n", emphasize(code("--"+f.Name), added), code(strings.Trim(f.DefValue, "[]")), prose(usage))
	})
	return b.String()
}

func emphasize(text string, bold bool) string {
	if bold {
		return "**" + text + "**"
	}
	return text
}
