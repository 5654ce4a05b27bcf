// Package term writes to the operator: plans, confirmations, progress, advice, and command lines to paste.
package term

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"quoin.dev/pkg/plain"
)

// This file shows the plan of a command with several steps, asks for confirmation, and reports the progress of each step.

// errDeclined means that the operator did not confirm the plan.
var errDeclined = errors.New("canceled; nothing was changed")

// Runner connects a plan to the operator.
type Runner struct {
	// Out receives the plan and the results, and Err the progress of long steps.
	Out, Err io.Writer
	// Program starts the commands in advice. It has the flags that connect to the cluster.
	Program string
	// DryRun stops after the plan.
	DryRun bool
	// Confirm asks whether to proceed. Nil means yes.
	Confirm func(context.Context) (bool, error)
}

// Step is one action of a plan.
type Step struct {
	// Title is an imperative sentence without the period.
	Title string
	// Caution is a consequence that the operator should know beforehand, or "".
	Caution string
	// Destructive steps need confirmation.
	Destructive bool
	Do          func(context.Context, *Progress) error
}

// Printf prints a line.
func (r *Runner) Printf(format string, args ...any) { plain.Fprintf(r.Out, format+"\n", args...) }

// Command formats a command for advice.
func (r *Runner) Command(format string, args ...any) string {
	return "`" + r.Program + " " + fmt.Sprintf(format, args...) + "`"
}

// Run prints the plan and runs its steps up to the first failure. done is true if all steps ran, so it is false after a dry run.
func (r *Runner) Run(ctx context.Context, steps []Step) (done bool, err error) {
	r.Printf("\nPlan:")
	for i, step := range steps {
		r.Printf("  %d. %s.", i+1, step.Title)
		if step.Caution != "" {
			r.Printf("     %s", step.Caution)
		}
	}
	r.Printf("")
	if r.DryRun {
		r.Printf("This is a dry run; nothing was changed.")
		return false, nil
	}
	if r.Confirm != nil && slices.ContainsFunc(steps, func(s Step) bool { return s.Destructive }) {
		if yes, err := r.Confirm(ctx); err != nil {
			return false, err
		} else if !yes {
			return false, errDeclined
		}
	}
	for i, step := range steps {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		r.Printf("[%d/%d] %s", i+1, len(steps), step.Title)
		if err := r.Track(func(p *Progress) error { return step.Do(ctx, p) }); err != nil {
			return false, err
		}
	}
	r.Printf("")
	return true, nil
}
