package recipe

import "quoin.dev/client"

// Barrier blocks waiters as long as its key exists.
type Barrier struct {
	c   *client.Client
	key string
}

// NewBarrier returns the barrier identified by the key.
func NewBarrier(client *client.Client, key string) *Barrier { return &Barrier{client, key} }

// Hold makes later calls of Wait block. It returns ErrKeyExists if the barrier is already held.
//
// The key remains until Release, even if the program exits.
func (b *Barrier) Hold() error {
	_, err := create(b.c.Ctx(), b.c, b.key, "")
	return err
}

// Release unblocks all waiters. Any program may call it.
func (b *Barrier) Release() error {
	_, err := b.c.Delete(b.c.Ctx(), b.key)
	return err
}

// Wait waits for Release. It returns at once if nobody holds the barrier.
func (b *Barrier) Wait() error {
	var held int64 // revision that created the key
	return waitUntil(b.c.Ctx(), b.c, func() (bool, int64, error) {
		r, err := b.c.Get(b.c.Ctx(), b.key)
		if err != nil {
			return false, 0, err
		}
		// A key recreated since the first read implies a release that the watch missed.
		if len(r.Kvs) == 0 || held != 0 && r.Kvs[0].CreateRevision != held {
			return true, 0, nil
		}
		held = r.Kvs[0].CreateRevision
		return false, r.Header.Revision, nil
	}, b.key, client.WithFilterPut())
}
