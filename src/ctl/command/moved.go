package command

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/ctl/internal/operate/scratch"
)

// runMoved passes `etcdctl snapshot status` and `restore` to quoinutl. etcd 3.6 removed them, but the backup jobs and playbooks of
// older clusters still call them. For any other subcommand of group, or without quoinutl, it returns unknown.
func (a *app) runMoved(group *cobra.Command, unknown error) error {
	word := group.Flags().Arg(0)
	if a.Name != etcdctlName || group.Name() != "snapshot" || word != "status" && word != "restore" {
		return unknown
	}
	self, err := os.Executable()
	if err != nil {
		return unknown
	}
	utility, err := scratch.FindUtility(a.ctx, filepath.Dir(self))
	if err != nil {
		return unknown
	}
	warn(a.Stderr, "this command has moved; running etcdutl snapshot %s", word)
	child := exec.CommandContext(a.ctx, utility, withoutClientFlags(a.Args, group.Root().PersistentFlags())...)
	child.Env, child.Stdout, child.Stderr = a.Env, a.rawStdout, a.Stderr
	err = child.Run()
	if exited, ok := errors.AsType[*exec.ExitError](err); ok && exited.Exited() {
		return exit(exitCode(exited.ExitCode()), nil) // it has printed the cause
	}
	return err
}

// withoutClientFlags removes the global flags that quoinutl lacks, such as --endpoints and --cacert, with their values.
func withoutClientFlags(args []string, global *pflag.FlagSet) (kept []string) {
	for i := 0; i < len(args); i++ {
		name, _, hasValue := strings.Cut(args[i], "=")
		name, isFlag := strings.CutPrefix(name, "--")
		switch flag := global.Lookup(name); {
		case args[i] == "--":
			return slices.Concat(kept, args[i:])
		case !isFlag || flag == nil || name == "write-out" || name == "help":
			kept = append(kept, args[i])
		case !hasValue && flag.NoOptDefVal == "":
			i++
		}
	}
	return kept
}
