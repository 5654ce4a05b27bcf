package store

import (
	"context"
	"errors"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

// Store reads and changes files and directories on behalf of one user. It is safe for concurrent use.
type Store struct {
	client *client.Client
	layout v2layout.Layout
	now    func() time.Time

	// orderLocks serialize the creation of in-order keys in a directory. Otherwise all concurrent requests but one would fail and
	// retry.
	orderLocks [v2layout.Orders]chan struct{}
	// unused queues leases without a key for revocation. They would expire anyway, but a frequently refreshed key would leave
	// many.
	unused chan client.LeaseID
	stop   context.CancelFunc
	done   chan struct{}
}

// maxUnused bounds the revocation queue. Leases that do not fit are left to expire.
const maxUnused = 1024

// New returns a store, which must be closed. The caller keeps ownership of the client.
func New(c *client.Client, layout v2layout.Layout) *Store {
	ctx, stop := context.WithCancel(c.Ctx())
	s := &Store{client: c, layout: layout, now: time.Now, unused: make(chan client.LeaseID, maxUnused), stop: stop, done: make(chan struct{})}
	for i := range s.orderLocks {
		s.orderLocks[i] = make(chan struct{}, 1)
	}
	go s.revokeUnused(ctx)
	return s
}

// Close stops the store's background work.
func (s *Store) Close() {
	s.stop()
	<-s.done
}

func (s *Store) revokeUnused(ctx context.Context) {
	defer close(s.done)
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-s.unused:
			_, _ = s.client.Revoke(ctx, id) // on error, the lease expires
		}
	}
}

// revokeLater queues a lease for revocation.
func (s *Store) revokeLater(id client.LeaseID) {
	if id == client.NoLease {
		return
	}
	select {
	case s.unused <- id:
	default:
	}
}

// Where returns the cluster's current index, term and id.
func (s *Store) Where(ctx context.Context) (Meta, error) {
	resp, err := s.client.Get(ctx, s.layout.Deletion(), client.WithCountOnly())
	if err != nil {
		return Meta{}, Refusal(err)
	}
	return meta(resp.Header), nil
}

// Refusal converts a cluster error to a v2 API error.
func Refusal(err error) error {
	if err == nil {
		return nil
	}
	switch known := rpctypes.Error(err); known {
	case rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken, rpctypes.ErrUserNotFound:
		e := NewError(Unauthorized, "Insufficient credentials")
		e.LoggedOut = known != rpctypes.ErrPermissionDenied
		return e
	case rpctypes.ErrLeaseTTLTooLarge:
		return NewError(TTLNotNumber, known.Error())
	case rpctypes.ErrRequestTooLarge:
		return NewError(InvalidForm, known.Error())
	}
	if own := (*Error)(nil); errors.As(err, &own) {
		return err
	}
	return NewError(RaftInternal, err.Error())
}
