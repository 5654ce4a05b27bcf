package command

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/pkg/settingtext"
)

func init() {
	// etcdutl accepts abbreviated commands, so operators expect `quoinutl snap stat` to work.
	cobra.EnablePrefixMatching = true
}

func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   a.Name,
		Short: "Works on the storage files of members that do not run",
		Long: "Works on the storage files of members that do not run: snapshots, databases, logs. It never uses the network.\n\n" +
			"Files of etcd 3.5 to 3.7 are read and written as well as those of quoin.",
		SuggestFor:        []string{"etcdutl", "quoinutl"},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		PersistentPreRunE: a.normalizeFlags,
	}
	root.SetHelpCommand(a.helpCommand())
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &usageError{err} })
	root.PersistentFlags().StringVarP(&a.writeOut, "write-out", "w", "simple", "output format: fields, json, protobuf, simple, table or yaml")
	root.PersistentFlags().DurationVar(&a.lockWait, "timeout", 10*time.Second,
		"longest wait for a process that has the file open, 0 for no end")
	root.AddCommand(
		a.snapshotCommand(), a.hashKVCommand(), a.defragCommand(), a.migrateCommand(),
		a.bboltCommand(), a.walCommand(), a.exportV2Command(),
		a.versionCommand(), a.completionCommand(),
	)
	return root
}

// normalizeFlags strips the quotes and spaces that manifests and templates leave around flag values. The server
// does the same for these flags.
func (a *app) normalizeFlags(cmd *cobra.Command, _ []string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() != "string" || err != nil {
			return
		}
		plain, valueErr := settingtext.Value(f.Value.String())
		if f.Name == "initial-cluster" {
			var founders []string
			founders, valueErr = settingtext.List(f.Value.String())
			plain = strings.Join(founders, ",")
		}
		if valueErr == nil {
			valueErr = f.Value.Set(plain)
		}
		if valueErr != nil {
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
