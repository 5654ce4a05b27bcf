package console

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/valueview"
)

const (
	// previewKeys is how many of the affected keys a preview names.
	previewKeys = 20
	// maxPending bounds the previews that wait for confirmation. One can hold a whole import.
	maxPending = 4
)

var errConflict = errors.New("the data has changed since the page was loaded, so nothing was written; reload the page")

// A change is what a preview shows. The console keeps it, so a confirmation can apply only what was shown, and only once.
type change struct {
	ID    string
	Title string
	// Warnings say why the change may be a mistake.
	Warnings []string
	Notes    []string
	Keys     [][]byte
	Diff     []valueview.Line
	Command  string // does the same in a shell

	// apply gets the confirming request, and a context for one call.
	apply func(context.Context, *request) error
	next  string // the page to show afterwards

	formatWarnings int
}

type pendingChanges struct {
	mu      sync.Mutex // guards changes
	changes []*change
}

func (p *pendingChanges) put(c *change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changes = append(slices.Delete(p.changes, 0, max(0, len(p.changes)+1-maxPending)), c)
}

func (p *pendingChanges) take(id string) (c *change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.changes, func(c *change) bool { return c.ID == id }); i >= 0 {
		c = p.changes[i]
		p.changes = slices.Delete(p.changes, i, i+1)
	}
	return c
}

func (r *request) preview(prepare func(*request) (*change, error)) error {
	c, err := prepare(r)
	if err != nil || r.ctx.Err() != nil {
		return err
	}
	c.ID = rand.Text()
	r.pending.put(c)
	r.show("preview", c)
	return nil
}

func (r *request) confirm() error {
	c := r.pending.take(r.param("id"))
	if c == nil {
		return errors.New("this preview has expired or was already confirmed; check the current state before you retry")
	}
	r.show("applying", c)
	ctx, cancel := r.call()
	defer cancel()
	switch err := c.apply(ctx, r); {
	case outcomeUnknown(err):
		return fmt.Errorf("the change may or may not have been applied, so check before you retry: %w", err)
	case err != nil:
		return err
	}
	r.send(update{Done: "Done: " + c.Title, Next: c.next})
	return nil
}

func outcomeUnknown(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || (probe.Code(err) == codes.Unavailable && !errors.Is(err, rpctypes.ErrUnhealthy))
}

func errorOf[T any](_ T, err error) error { return err }
