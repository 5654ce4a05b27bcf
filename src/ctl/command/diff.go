package command

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/pkg/cli"
)

// The exit codes of diff are those of diff(1).
const (
	exitDifferent cli.Code = 1
	exitTrouble   cli.Code = 2
)

func (a *app) diffCommand() *cobra.Command {
	var values bool
	cmd := &cobra.Command{
		Use:     "diff [options] <revision> <revision> [prefix]",
		GroupID: groupKV,
		Short:   "Show the keys that changed between two revisions",
		Long: "Show the keys that changed between two revisions, optionally only those with [prefix]:\n\n" +
			"  +   the key exists only at the second revision\n" +
			"  -   the key exists only at the first revision\n" +
			"  ~   the key was written in between, possibly with the same value\n\n" +
			"A revision is a number, head for the current revision, or head~N for N revisions before it.\n" +
			"Compacted revisions cannot be compared.\n\n" +
			"The exit code is 0 if no key changed, 1 if any did, and 2 on an error.",
		Example: cli.Examples(a.Name,
			"diff 4711 head",
			"diff head~10 head /registry/pods/",
			"diff 4711 4800 config/ --values",
			"diff 4711 head --write-out=json"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return diffResult(a.diff(cmd, args, values))
		},
	}
	cmd.Flags().BoolVar(&values, "values", false, "also print the old and new values")
	return cmd
}

// diffResult returns the error that sets the exit code of a comparison.
func diffResult(different bool, err error) error {
	switch {
	case err != nil:
		return withCode(exitTrouble, err)
	case different:
		return cli.Exit(exitDifferent, nil)
	}
	return nil
}

// withCode returns err with the given exit code, replacing any code that err already has.
func withCode(code cli.Code, err error) error {
	if e, ok := errors.AsType[*cli.ExitError](err); ok {
		err = e.Err
	}
	return cli.Exit(code, err)
}

func (a *app) diff(cmd *cobra.Command, args []string, values bool) (different bool, err error) {
	if len(args) != 2 && len(args) != 3 {
		return false, errors.New("diff requires two revisions and an optional prefix")
	}
	prefix := ""
	if len(args) == 3 {
		prefix = args[2]
	}
	flush := a.bufferOutput()
	c, out, err := a.open(cmd)
	if err != nil {
		return false, err
	}
	defer c.Close()
	var sides [2]*pages.Reader
	var compared atomic.Int64
	// Both sides must count from the same head, even if the store changes in between.
	head := sync.OnceValues(func() (int64, error) { return a.newestRevision(c, prefixRange(prefix)) })
	for i := range sides {
		revision, err := resolveRevision(args[i], head)
		if err != nil {
			return false, err
		}
		sides[i] = a.readRevision(c, revision, prefix, values, &compared)
	}
	line := a.progress(func(time.Duration) string { return fmt.Sprintf("%d keys read", compared.Load()) })
	err = keys.Diff(a.ctx, sides[0], sides[1], func(ch keys.Change) error {
		different = true
		return outputError(out.Difference(ch, values))
	})
	line.Stop()
	return different, errors.Join(err, flush())
}

// readRevision returns a reader for the keys under prefix at revision.
func (a *app) readRevision(c *client.Client, revision int64, prefix string, values bool, read *atomic.Int64) *pages.Reader {
	var opts []client.OpOption
	if !values {
		opts = append(opts, client.WithKeysOnly())
	}
	get := func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		ctx, cancel := client.WithStallTimeout(ctx, a.flags.commandTimeout)
		defer cancel()
		page, err := c.Get(ctx, key, opts...)
		if err != nil {
			return nil, a.explainRevision(c, prefixRange(prefix), revision, requestError(err))
		}
		read.Add(int64(len(page.Kvs)))
		return page, nil
	}
	return pages.New(get, prefix, revision, opts...)
}
