package console

import (
	"fmt"
	"strings"

	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/valueview"
)

// maxCommandBytes is the longest command that a preview shows.
const maxCommandBytes = 64 << 10

// txnCommand returns a transaction as a command. Keys and values are quoted, so no line can end the here-document.
func (c *Console) txnCommand(conditions, requests string) string {
	return c.Shell.Line(c.Cluster.Endpoints, "txn") + " <<'END'\n" + conditions + "\n" + requests + "\nEND\n"
}

// writeCommands returns the commands for transactions. If they are too long, it returns the pattern of one as a comment.
func (c *Console) writeCommands(batches ...[]keys.Write) (commands string) {
	for _, batch := range batches {
		var conditions, requests strings.Builder
		for _, w := range batch {
			fmt.Fprintf(&conditions, "mod(%s) = \"%d\"\n", valueview.Quote(w.Key), w.Seen)
			switch {
			case w.Delete:
				fmt.Fprintf(&requests, "del -- %s\n", valueview.Quote(w.Key))
			case w.Lease != 0:
				fmt.Fprintf(&requests, "put --lease=%x -- %s %s\n", w.Lease, valueview.Quote(w.Key), valueview.Quote(w.Value))
			default:
				fmt.Fprintf(&requests, "put -- %s %s\n", valueview.Quote(w.Key), valueview.Quote(w.Value))
			}
		}
		if commands += c.txnCommand(conditions.String(), requests.String()); len(commands) > maxCommandBytes {
			pattern := c.Shell.Line(c.Cluster.Endpoints, "put", "KEY") + " <FILE"
			if batch[0].Delete {
				pattern = c.Shell.Line(c.Cluster.Endpoints, "del", "KEY")
			}
			return "# Too long to show. For each key, without comparing its revision:\n# " + pattern
		}
	}
	return commands
}
