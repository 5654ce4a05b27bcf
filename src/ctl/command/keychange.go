package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/api/mvccpb"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/ctl/internal/valueview"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/sleep"
)

// This file has what undo and import share: the preview, the confirmation, the progress and the result.

const (
	// exitSkipped means that the command has finished, but has left some keys alone.
	exitSkipped cli.Code = 7
	// previewKeys is how many keys of each list the preview names before it asks.
	previewKeys = 20
	// maxFormatWarnings bounds the warnings about values that change their format.
	maxFormatWarnings = 5
)

// keyChangeHelp ends the help of undo and import.
const keyChangeHelp = "The changes are shown first: + creates a key, ~ changes it, and - deletes it. The command then asks for\n" +
	"confirmation; a script must pass --yes. The keys are written in transactions of up to 128, so clients see\n" +
	"them arrive in parts. The command prints how to continue after an interruption, and how to take it back.\n\n" +
	"The exit code is 7 if keys were skipped, and 5 after an interruption."

type keyChangeFlags struct {
	runbookFlags
	values, recreate bool
}

func (f *keyChangeFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "list all changes and write nothing")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&f.values, "values", false, "also show how the values change")
	cmd.Flags().BoolVar(&f.recreate, "recreate", false, "create keys even if a compaction hides whether a client has deleted them since")
}

// A keyChange is one run of undo or import.
type keyChange struct {
	*app
	*keySession
	options keyChangeFlags
	// checkFormats warns of values that would lose their format.
	checkFormats bool

	// repeat is the command that does the same again, without the word quoinctl.
	repeat []string
	// scope has all keys that are written, and scopeWords select it on a command line.
	scope      keys.Range
	scopeWords []string
	// advice follows the list of skipped keys, if it has one for that reason.
	advice map[keys.Reason]string

	diffs    [][]valueview.Line // of the first writes, for --values
	warnings []string
}

// openChange is openKeys for a command that prints only text.
func (a *app) openChange(cmd *cobra.Command, f keyChangeFlags) (*keyChange, error) {
	s, err := a.openKeys(cmd)
	if err != nil {
		return nil, err
	}
	if err := a.requireSimple(cmd); err != nil {
		s.close()
		return nil, err
	}
	return &keyChange{app: a, keySession: s, options: f}, nil
}

// maxDiffs bounds the values that a dry run keeps to show.
const maxDiffs = 1000

func (c *keyChange) planOptions() keys.Options {
	return keys.Options{Recreate: c.options.recreate, Reset: func() { c.diffs, c.warnings = nil, nil }, Preview: func(w keys.Write, now *mvccpb.KeyValue) {
		if c.options.values && len(c.diffs) < maxDiffs {
			c.diffs = append(c.diffs, valueview.Diff(now.GetValue(), []byte(w.Value)))
		}
		if c.checkFormats && len(c.warnings) < maxFormatWarnings {
			if warning := valueview.Breaks(now.GetValue(), []byte(w.Value)); warning != "" {
				c.warnings = append(c.warnings, keys.Label(w.Key)+": "+warning)
			}
		}
	}}
}

// reading runs work, and shows how many keys it has read from the cluster.
func (s *keySession) reading(what string, work func(*term.Progress) error) error {
	return s.runner.Track(func(p *term.Progress) error {
		var shown int64
		stop := sleep.Every(100*time.Millisecond, func() {
			if read := s.store.Read.Load(); read != shown { // otherwise the line may say what else it waits for
				shown = read
				p.Detail("%s: %s read", what, human.Count(read, "key"))
			}
		})
		defer stop()
		p.Detail("%s", what)
		return work(p)
	})
}

// run shows a plan, asks, and applies it.
func (c *keyChange) run(plan *keys.Plan) error {
	final := c.options.dryRun || plan.Writes() == 0
	if err := c.preview(plan, final); err != nil {
		return c.failure(err)
	}
	switch unseen := plan.CheckUnseen(); {
	case c.options.dryRun:
		c.runner.Printf("This is a dry run; nothing was changed.")
		return nil
	case plan.Writes() == 0:
		c.runner.Printf("Nothing to write.")
		return skippedError(plan.Skipped)
	case unseen != nil:
		return cli.Failed(fmt.Errorf("nothing was changed: %w; check the keys with --dry-run, and %s", unseen, c.recreateAdvice()))
	case !c.options.yes && !isTerminal(c.Stdin):
		return cli.BadArgs("nothing was changed, because there is no terminal to ask for confirmation; add --yes")
	case !c.options.yes:
		if yes, err := c.confirm(c.keySession.ctx); err != nil {
			return c.failure(err)
		} else if !yes {
			return cli.Failed(errors.New("canceled; nothing was changed"))
		}
	}
	return c.apply(plan)
}

// repeatLine returns the command that does the same again.
func (c *keyChange) repeatLine(recreate bool) string {
	words := c.repeat
	if recreate {
		words = slices.Concat(words[:1], []string{"--recreate"}, words[1:])
	}
	return c.keySession.shell.Line(nil, words...)
}

func (c *keyChange) recreateAdvice() string {
	return fmt.Sprintf("to create them anyway, run `%s`", c.repeatLine(true))
}

// preview prints the plan. Unless all is set, it shortens the lists.
func (c *keyChange) preview(plan *keys.Plan, all bool) error {
	var shown int64
	err := plan.EachWrite(func(w keys.Write) error {
		if shown == previewKeys && !all {
			c.runner.Printf("… and %s more; --dry-run lists all", human.Number(plan.Writes()-shown))
			return errListed
		}
		c.runner.Printf("%s %s", signOf(w), keys.Label(w.Key))
		if shown < int64(len(c.diffs)) {
			c.printDiff(c.diffs[shown])
		}
		shown++
		return c.keySession.ctx.Err()
	})
	if err != nil && err != errListed {
		return err
	}
	if err := c.listSkipped(plan, plan.Skipped, all); err != nil {
		return err
	}
	c.runner.Printf("Plan: %s.", describeCounts(plan.Counts, "to create", "to change", "to delete", "to skip"))
	if plan.Kubernetes {
		cli.PrintWarning(c.Stderr, "%s", keys.KubernetesWarning)
	}
	if plan.Unleased == 1 {
		cli.PrintWarning(c.Stderr, "1 key will lose its lease, and no longer expire")
	} else if plan.Unleased > 1 {
		cli.PrintWarning(c.Stderr, "%s keys will lose their leases, and no longer expire", human.Number(plan.Unleased))
	}
	for _, warning := range c.warnings {
		cli.PrintWarning(c.Stderr, "%s", warning)
	}
	if c.options.recreate || c.options.dryRun { // otherwise run refuses
		c.warnOfUnseen(plan)
	}
	return nil
}

// errListed ends a list early.
var errListed = errors.New("enough keys are listed")

func signOf(w keys.Write) string {
	switch {
	case w.Delete:
		return "-"
	case w.Seen == 0:
		return "+"
	}
	return "~"
}

func (c *keyChange) printDiff(lines []valueview.Line) {
	signs := map[string]string{"added": "+", "removed": "-", "same": " ", "skipped": "…"}
	for _, line := range lines {
		c.runner.Printf("  %s %s", signs[line.Kind], line.Text)
	}
}

func (c *keyChange) listSkipped(plan *keys.Plan, total int64, all bool) error {
	var shown int64
	var reasons []keys.Reason
	err := plan.EachSkipped(func(key string, why keys.Reason) error {
		if shown++; all || shown <= previewKeys {
			c.runner.Printf("! %s: skipped, %s", keys.Label(key), why)
		}
		if !slices.Contains(reasons, why) {
			reasons = append(reasons, why)
		}
		return nil
	})
	if !all && total > previewKeys {
		c.runner.Printf("… and %s more skipped", human.Number(total-previewKeys))
	}
	for _, why := range reasons {
		if advice := c.advice[why]; advice != "" {
			c.runner.Printf("%s", advice)
		}
	}
	return err
}

func (c *keyChange) warnOfUnseen(plan *keys.Plan) {
	if len(plan.Unseen) > 0 && plan.Created > 0 {
		cli.PrintWarning(c.Stderr, "the history of %s is compacted, so a key that a client deleted on purpose there may be created again",
			describeRevisions(plan.Unseen))
	}
}

func describeCounts(n keys.Counts, created, changed, deleted, skipped string) string {
	var parts []string
	add := func(count int64, what string) {
		if count > 0 {
			parts = append(parts, human.Count(count, "key")+" "+what)
		}
	}
	add(n.Created, created)
	add(n.Changed, changed)
	add(n.Deleted, deleted)
	add(n.Unchanged, "already in that state")
	add(n.Skipped, skipped)
	if len(parts) == 0 {
		return "no keys"
	}
	return strings.Join(parts, ", ")
}

func (c *keyChange) apply(plan *keys.Plan) error {
	ctx, repeat := c.keySession.ctx, c.repeatLine(c.options.recreate)
	c.runner.Printf("If this is interrupted, continue with: %s", plain.Block(repeat))
	unseen := plan.Unseen
	var result keys.Result
	err := c.runner.Track(func(p *term.Progress) (err error) {
		result, err = plan.Apply(ctx, c.store, func(done int64) {
			p.Detail("writing: %s of %s", human.Number(done), human.Count(plan.Writes(), "key"))
		})
		return err
	})
	interrupted := ctx.Err() != nil
	if err == nil && (result.Skipped > plan.Skipped || result.Skipped > previewKeys) {
		err = c.listSkipped(plan, result.Skipped, true)
	}
	_, refused := errors.AsType[*keys.UnseenError](err)
	if !refused && !slices.Equal(plan.Unseen, unseen) {
		c.warnOfUnseen(plan)
	}
	c.report(result, err == nil)
	switch {
	case err == nil:
		return skippedError(result.Skipped)
	case refused:
		return cli.Failed(fmt.Errorf("%w; %s", err, c.recreateAdvice()))
	case interrupted:
		return cli.Exit(cli.Interrupted, fmt.Errorf("interrupted; continue with `%s`", repeat))
	}
	return cli.Failed(fmt.Errorf("%w; once that is fixed, continue with `%s`", requestError(err), repeat))
}

func (c *keyChange) report(result keys.Result, done bool) {
	counts := describeCounts(result.Counts, "created", "changed", "deleted", "skipped")
	switch {
	case done:
		c.runner.Printf("Done: %s.", counts)
	case result.Counts != keys.Counts{}:
		c.runner.Printf("Stopped: %s.", counts)
		if result.Uncertain {
			c.runner.Printf("One more transaction may have been applied.")
		}
	case result.Uncertain:
		c.runner.Printf("Stopped at the first transaction, which may have been applied.")
	default:
		c.runner.Printf("Stopped before any key was written.")
	}
	if len(result.Revisions) == 0 {
		return
	}
	revisions := c.store.Widen(c.keySession.ctx, c.scope, result.Revisions)
	command := c.keySession.shell.Line(nil, append([]string{"undo", revisions.String()}, c.scopeWords...)...)
	c.runner.Printf("To take these writes back: %s", plain.Block(command))
}

func skippedError(skipped int64) error {
	if skipped > 0 {
		return cli.Exit(exitSkipped, nil)
	}
	return nil
}
