package command

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/api/version"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/input/inputflag"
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
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		PersistentPreRunE: a.normalizeFlags,
	}
	root.SetHelpCommand(cli.HelpCommand(a.Name, "snapshot restore"))
	root.PersistentFlags().StringVarP(&a.writeOut, "write-out", "w", "simple",
		"output format: fields, json, simple, table or yaml (etcdutl lacks yaml)")
	root.PersistentFlags().DurationVar(&a.lockWait, "timeout", 10*time.Second, "how long to wait for the database file lock (0: no limit)")
	root.AddCommand(
		a.snapshotCommand(), a.hashKVCommand(), a.defragCommand(), a.migrateCommand(),
		notInEtcd(a.bboltCommand()), notInEtcd(a.walCommand()), notInEtcd(a.exportV2Command()), notInEtcd(a.salvageCommand()),
		notInEtcd(a.recoverCommand()), notInEtcd(a.keysCommand()), notInEtcd(a.rangesCommand()),
		cli.VersionCommand(a.Name, etcdutlName, version.API, version.Product), cli.CompletionCommand(a.Name),
	)
	return root
}

// notInEtcd marks cmd and its subcommands as commands that etcdutl lacks.
func notInEtcd(cmd *cobra.Command) *cobra.Command {
	for _, sub := range cmd.Commands() {
		notInEtcd(sub)
	}
	return cli.NotInEtcd(cmd)
}

// flagReader reads flags as the server does, so that a restored member gets the name and the URLs that it starts with.
func (a *app) flagReader() inputflag.Reader {
	return inputflag.Reader{
		Syntax: map[string]input.Syntax{"initial-cluster": input.AsList, "initial-advertise-peer-urls": input.AsAddresses},
		OnDoubt: func(flag string, doubt input.Doubt) error {
			cli.PrintWarning(a.Stderr, "--%s is used as given: %s", flag, doubt)
			return nil
		},
	}
}

func (a *app) normalizeFlags(cmd *cobra.Command, _ []string) error {
	a.writeOut = strings.ToLower(a.writeOut)
	f := cmd.Flags().Lookup("initial-cluster")
	if f == nil || !strings.Contains(f.Value.String(), ",,") {
		return nil
	}
	cli.PrintWarning(cmd.ErrOrStderr(), "--initial-cluster has an empty item; check that no member is missing")
	members := slices.DeleteFunc(strings.Split(f.Value.String(), ","), func(m string) bool { return m == "" })
	return f.Value.Set(strings.Join(members, ","))
}
