package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// clientCommands lists commands of etcdctl and quoinctl.
var clientCommands = []string{
	"alarm", "auth", "compaction", "del", "downgrade", "elect", "endpoint", "get", "lease", "lock", "make-mirror", "member",
	"move-leader", "put", "role", "txn", "user", "watch",
}

// commandSuggestions maps names that users may try to the commands that they probably mean.
var commandSuggestions = map[string]string{
	"buckets": "bbolt buckets", "check": "bbolt check", "dump": "bbolt dump", "restore": "snapshot restore", "status": "snapshot status",
	"verify": "bbolt check",
}

// commandHint says what to use instead of a command that this program lacks or has dropped. It returns "" if it has no hint.
func (a *app) commandHint(cmd *cobra.Command) string {
	client := "quoinctl"
	if a.Name == etcdutlName {
		client = "etcdctl"
	}
	first, second := "", ""
	for _, arg := range a.Args {
		switch {
		case strings.HasPrefix(arg, "-"):
		case first == "":
			first = arg
		case second == "":
			second = arg
		}
	}
	switch {
	case cmd.Runnable():
		return ""
	case cmd.Name() == "snapshot" && second == "save":
		return fmt.Sprintf("To save a snapshot from a running member, run: %s snapshot save FILE", client)
	case cmd.HasParent():
		return ""
	case first == "backup":
		return fmt.Sprintf("The backup command was for etcd 2. To back up a running member, run: %s snapshot save FILE\n"+
			"To back up a stopped member, copy member/snap/db. Restore that copy with snapshot restore --skip-hash-check.", client)
	case commandSuggestions[first] != "":
		return fmt.Sprintf("For a file, use %s %s. For a running member, use %s.", a.Name, commandSuggestions[first], client)
	case slices.Contains(clientCommands, first):
		return fmt.Sprintf("This command needs a running cluster. Use: %s %s", client, first)
	}
	return ""
}
