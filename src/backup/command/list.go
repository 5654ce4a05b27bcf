package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

// listed is a full copy in the output of list. Every revision from Revision to LastRevision can be restored from it.
type listed struct {
	ID           string        `json:"id"`
	Timeline     string        `json:"timeline"`
	Time         time.Time     `json:"time"`
	Revision     int64         `json:"revision"`
	LastRevision int64         `json:"lastRevision"`
	LastTime     time.Time     `json:"lastTime"`
	Keys         int           `json:"keys"`
	Bytes        int64         `json:"bytes"`
	Object       string        `json:"object"`
	Fingerprints []string      `json:"fingerprints,omitempty"`
	Verification *verification `json:"verification,omitempty"`
}

type verification struct {
	Time     time.Time `json:"time"`
	Revision int64     `json:"revision"`
	Compared bool      `json:"compared"`
	Error    string    `json:"error,omitempty"`
	unread   bool      // the store did not serve the manifest
}

// lastVerification returns a failure that still stands, or else the last verification, or nil.
func lastVerification(c *catalog.Copy) *verification {
	if c.Unreadable != nil {
		return &verification{Time: time.Now().UTC(), Revision: c.Last, Error: c.Unreadable.Error(), unread: !archive.IsDamage(c.Unreadable)}
	}
	if len(c.Verifications) == 0 {
		return nil
	}
	v := cmp.Or(c.Failure(), &c.Verifications[len(c.Verifications)-1])
	return &verification{Time: v.Time(), Revision: v.Last, Compared: v.Compared, Error: v.Error}
}

func (v *verification) outcome() string {
	switch {
	case v == nil:
		return "none"
	case v.unread:
		return "UNREADABLE"
	case v.Error != "":
		return "FAILED"
	case v.Compared:
		return "restores, hash matches"
	}
	return "restores, hash not compared"
}

func listing(cat catalog.Catalog) []listed {
	rows := []listed{}
	rank := map[string]string{} // by ID: the lowest ID from that copy on, so that wrong dates do not reorder a timeline
	for _, t := range cat {
		lowest := ""
		for _, c := range slices.Backward(t.Copies) {
			lowest = min(cmp.Or(lowest, c.ID()), c.ID())
			rank[c.ID()] = lowest
		}
		reach := t.Reaches()
		for _, c := range t.Copies {
			end := reach(c)
			rows = append(rows, listed{
				ID: c.ID(), Timeline: t.ID.String(), Time: c.Time(), Revision: c.Last, LastRevision: end.Last, LastTime: end.Time(),
				Keys: c.KeyCount, Bytes: c.Bytes, Object: c.Object, Fingerprints: c.Fingerprints, Verification: lastVerification(c),
			})
		}
	}
	slices.SortStableFunc(rows, func(a, b listed) int { return strings.Compare(rank[a.ID], rank[b.ID]) })
	return rows
}

func (a *app) listCommand() *cobra.Command {
	var f archiveFlags
	format := "table"
	cmd := &cobra.Command{
		Use:     "list --from URL",
		Short:   "List what can be restored",
		Long:    "Shows the full copies, oldest first, and how far increments extend them. It reads only manifests, and needs no key.",
		Example: cli.Examples(program, "list --from s3://backups/prod", "list --from /var/backups/quoin -w json"),
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if format = strings.ToLower(format); format != "table" && format != "json" {
				return cli.Usagef("--write-out must be table or json")
			}
			arc, cat, err := f.load(cmd.Context())
			if err != nil {
				return err
			}
			rows := listing(cat)
			if format == "json" {
				return json.NewEncoder(a.Stdout).Encode(rows)
			}
			if len(rows) == 0 {
				return fmt.Errorf("%s: %w", arc.Store, catalog.ErrEmpty)
			}
			a.printTable(rows)
			unlisted, err := arc.Unlisted(cmd.Context(), cat)
			for _, o := range unlisted {
				plain.Fprintf(a.Stdout, "%s (%s) has no manifest. It is either in progress or left over from an interrupted copy; --keep will not delete it.\n",
					o.Name, human.Bytes(uint64(o.Bytes)))
			}
			return err
		},
	}
	f.defineFrom(cmd.Flags())
	cmd.Flags().VarP(textValue(&format, "format"), "write-out", "w", "output format: table or json")
	return cmd
}

func (a *app) printTable(rows []listed) {
	w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush() // Run reports errors of Stdout
	heading := func(r listed) string {
		if len(r.Fingerprints) == 0 {
			return "Timeline " + r.Timeline
		}
		return "Timeline " + r.Timeline + ", encrypted to " + strings.Join(r.Fingerprints, " and ")
	}
	for i, r := range rows {
		if i == 0 || heading(r) != heading(rows[i-1]) {
			plain.Fprintf(w, "%s\nCOPY\tTIME\tREVISION\tKEYS\tSIZE\tLAST VERIFICATION\n", heading(r))
		}
		verified := r.Verification.outcome()
		if r.Verification != nil {
			verified = r.Verification.Time.Format(time.RFC3339) + " " + verified
		}
		plain.Fprintf(w, "%s\t%s\t%d\t%d\t%s\t%s\n", r.ID, formatTime(r.Time), r.Revision, r.Keys, human.Bytes(uint64(r.Bytes)), verified)
		if r.LastRevision == r.Revision {
			continue
		}
		if i+1 < len(rows) && rows[i+1].Timeline == r.Timeline && rows[i+1].Revision <= r.LastRevision {
			r.LastTime, r.LastRevision = rows[i+1].Time, rows[i+1].Revision
		}
		plain.Fprintf(w, "  increments up to\t%s\t%d\t\t\t\n", formatTime(r.LastTime), r.LastRevision)
	}
	for _, r := range rows {
		if r.Verification != nil && r.Verification.Error != "" {
			plain.Fprintf(w, "%s: %s\n", r.ID, r.Verification.Error)
		}
	}
}

// printTimelines shows what an operator needs to choose a timeline, oldest first.
func (a *app) printTimelines(cat catalog.Catalog) {
	cat = slices.DeleteFunc(slices.Clone(cat), func(t *catalog.Timeline) bool { return len(t.Copies) == 0 })
	slices.SortFunc(cat, func(x, y *catalog.Timeline) int { return cmp.Compare(x.Head().UnixMilli, y.Head().UnixMilli) })
	w := tabwriter.NewWriter(a.Stderr, 0, 0, 2, ' ', 0)
	defer w.Flush()
	plain.Fprintf(w, "TIMELINE\tFROM\tTO\tLAST REVISION\tKEYS IN LAST COPY\n")
	for _, t := range cat {
		first, last, head := t.Copies[0], t.Copies[len(t.Copies)-1], t.Head()
		plain.Fprintf(w, "%s\t%s\t%s\t%d\t%d\n", t.ID, formatTime(first.Time()), formatTime(head.Time()), head.Last, last.KeyCount)
	}
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
