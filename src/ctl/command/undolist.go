package command

import (
	"cmp"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

// listChanges is undo --list.
func (a *app) listChanges(cmd *cobra.Command, f *undoFlags, args []string) error {
	r, err := f.parse(args)
	if err != nil {
		return err
	}
	if _, isTime := parseTime(f.since); isTime {
		return cli.BadArgs("with `--list`, `--since` must be a revision: the cluster does not record times")
	}
	s, err := a.openKeys(cmd)
	if err != nil {
		return err
	}
	defer s.close()
	s.ifDenied = narrowerRange(r)
	structured := a.flags.writeOut == "json" || a.flags.writeOut == "yaml"
	if err := a.requireSimple(cmd); err != nil && !structured {
		return err
	}
	head, err := s.store.Head(s.ctx, r)
	if err != nil {
		return s.failure(err)
	}
	first, firstErr := revisionAt(cmp.Or(f.since, "1"), head)
	last, lastErr := revisionAt(cmp.Or(f.until, headName), head)
	if err := cmp.Or(firstErr, lastErr); err != nil {
		return s.failure(err)
	}
	var found keys.Findings
	err = s.reading("searching the history", func(*term.Progress) (err error) {
		found, err = s.store.FindChanges(s.ctx, r, keys.Span{First: first, Last: last}, f.minKeys, f.limit)
		return err
	})
	if err != nil {
		return s.failure(err)
	}
	if structured {
		return outputError(a.writeDocument(changesDocument(found)))
	}
	if err := a.printChanges(s, f, args, found); err != nil {
		return outputError(err)
	}
	if found.Searched.First > first {
		s.runner.Printf("Revisions before %d are compacted. If the mistake is older, use `undo --since TIME --backup DESTINATION`, "+
			"or `undo --since REVISION --snapshot FILE`.", found.Searched.First)
	}
	return nil
}

func (a *app) printChanges(s *keySession, f *undoFlags, args []string, found keys.Findings) error {
	rows := found.Large
	switch {
	case len(found.Any) == 0:
		s.runner.Printf("The history has no deletion or overwrite of these keys.")
		return nil
	case len(rows) == 0:
		s.runner.Printf("No revision deleted or overwrote %s or more. These are the latest smaller ones:", human.Count(f.minKeys, "key"))
		rows = found.Any
	}
	table := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
	plain.Fprintf(table, "REVISION\tDELETED\tOVERWRITTEN\tCREATED\tCOMMON PREFIX\n")
	for _, row := range rows {
		plain.Fprintf(table, "%d\t%s\t%s\t%s\t%s\n",
			row.Revision, human.Number(row.Deleted), human.Number(row.Overwritten), human.Number(row.Created), keys.Label(row.Prefix))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	command := s.shell.Line(nil, append([]string{"undo", fmt.Sprint(rows[0].Revision)}, f.words(args)...)...)
	s.runner.Printf("To preview and revert the first of these: %s", plain.Block(command))
	return nil
}

// changesDocument has only the large revisions. The prefix is in base64, like the keys of other commands.
func changesDocument(found keys.Findings) any {
	type row struct {
		Revision    int64  `json:"revision"`
		Deleted     int64  `json:"deleted"`
		Overwritten int64  `json:"overwritten"`
		Created     int64  `json:"created"`
		Prefix      []byte `json:"prefix"`
	}
	rows := []row{}
	for _, s := range found.Large {
		rows = append(rows, row{s.Revision, s.Deleted, s.Overwritten, s.Created, []byte(s.Prefix)})
	}
	return struct {
		First   int64 `json:"first_revision"`
		Last    int64 `json:"last_revision"`
		Changes []row `json:"changes"`
	}{found.Searched.First, found.Searched.Last, rows}
}
