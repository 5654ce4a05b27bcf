package member

import (
	"context"
)

// Defragment returns free pages to the file system while the member serves. The work continues after ctx ends, because operators
// often call it with a short deadline. Errors: errs.ErrStopped, and those of ctx and of the disk.
func (m *Member) Defragment(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- m.space.Defragment() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
