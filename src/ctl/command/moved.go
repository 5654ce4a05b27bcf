package command

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/ctl/internal/operate/scratch"
	"quoin.dev/pkg/cli"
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

// handleMoved takes the result of a command line. If that has a command or a flag that has moved, it runs the replacement or names it
// in the error. It returns other errors unchanged.
func (a *app) handleMoved(cmd *cobra.Command, err error) error {
	if flag, ok := errors.AsType[*pflag.NotExistError](err); ok && cli.IsUsage(err) {
		if place := a.replacementFor(cmd.Name() + " " + flag.GetSpecifiedName()); place != "" {
			return fmt.Errorf("%w: use %s", flag, place)
		}
	}
	unknown, ok := errors.AsType[*cli.UnknownCommandError](err)
	if !ok {
		return err
	}
	name := strings.TrimPrefix(unknown.Group.CommandPath()+" "+unknown.Name, a.Name+" ")
	if place := a.replacementFor(name); place != "" {
		err = fmt.Errorf("unknown command %q; use %s", name, place)
	}
	return a.runMoved(cmd, unknown.Name, err)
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

// runMoved passes `etcdctl snapshot status` and `restore` to quoinutl. etcd 3.6 removed them, but the backup jobs and playbooks of
// older clusters still call them. For any other subcommand of group, or without quoinutl, it returns unknown.
func (a *app) runMoved(group *cobra.Command, word string, unknown error) error {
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
	cli.PrintWarning(a.Stderr, "this command has moved; running etcdutl snapshot %s", word)
	child := exec.CommandContext(a.ctx, utility, withoutClientFlags(a.Args, group.Root().PersistentFlags())...)
	child.Env, child.Stdout, child.Stderr = a.Env, a.rawStdout, a.Stderr
	err = child.Run()
	if exited, ok := errors.AsType[*exec.ExitError](err); ok && exited.Exited() {
		return cli.Exit(cli.Code(exited.ExitCode()), nil) // it has printed the cause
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
