package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
)

func init() {
	// etcdutl accepts abbreviated commands, so operators expect `quoinutl snap stat` to work.
	cobra.EnablePrefixMatching = true
}

func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   a.Name,
		Short: "Inspect, restore and maintain snapshots and data directories offline",
		Long: "Inspect, restore and maintain snapshots and the data directories of stopped members. This tool never\n" +
			"contacts a member. It supports files from quoin and from etcd 3.4 to 3.7.\n\n" +
			"The commands and flags are those of etcdutl. Additions are marked \"Not in etcd\".",
		SuggestFor:        []string{"etcdutl", "quoinutl"},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		PersistentPreRunE: a.normalizeFlags,
	}
	root.SetHelpCommand(a.helpCommand())
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &usageError{err} })
	root.PersistentFlags().StringVarP(&a.writeOut, "write-out", "w", "simple",
		"output format: fields, json, simple, table or yaml (etcdutl lacks yaml)")
	root.PersistentFlags().DurationVar(&a.lockWait, "timeout", 10*time.Second, "how long to wait for the database file lock (0: no limit)")
	root.AddCommand(
		a.snapshotCommand(), a.hashKVCommand(), a.defragCommand(), a.migrateCommand(),
		notInEtcd(a.bboltCommand()), notInEtcd(a.walCommand()), notInEtcd(a.exportV2Command()), notInEtcd(a.salvageCommand()),
		notInEtcd(a.recoverCommand()), notInEtcd(a.keysCommand()), a.versionCommand(), a.completionCommand(),
	)
	return root
}

// notInEtcd marks cmd and its subcommands as commands that etcdutl lacks.
func notInEtcd(cmd *cobra.Command) *cobra.Command {
	cmd.Short += " (Not in etcd)"
	cmd.Long += "\n\nNot in etcd."
	for _, sub := range cmd.Commands() {
		notInEtcd(sub)
	}
	return cmd
}

// normalizeFlags strips the quotes and spaces that manifests and templates leave around flag values. The server
// does the same for these flags.
func (a *app) normalizeFlags(cmd *cobra.Command, _ []string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() != "string" || err != nil {
			return
		}
		bare, valueErr := input.Value(f.Value.String())
		if f.Name == "initial-cluster" {
			var members []string
			members, valueErr = input.List(f.Value.String())
			if slices.Contains(members, "") {
				plain.Fprintln(cmd.ErrOrStderr(), "Warning: --initial-cluster has an empty item; check that no member is missing")
			}
			bare = strings.Join(slices.DeleteFunc(members, func(m string) bool { return m == "" }), ",")
		}
		if valueErr != nil {
			plain.Fprintf(cmd.ErrOrStderr(), "Warning: --%s %s is used as given: %v\n", f.Name, f.Value, valueErr)
		} else if valueErr = f.Value.Set(bare); valueErr != nil {
			err = exit(badArguments, fmt.Errorf("--%s %s: %w", f.Name, f.Value, valueErr))
		}
	})
	a.writeOut = strings.ToLower(a.writeOut)
	return err
}

// examples prefixes each example line with the program name.
func examples(program string, lines ...string) string {
	for i, line := range lines {
		lines[i] = "  " + program + " " + line
	}
	return strings.Join(lines, "\n")
}
