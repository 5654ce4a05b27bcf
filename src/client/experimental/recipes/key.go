package recipe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/client"
)

// ErrKeyExists is returned when a key to be created already exists.
var ErrKeyExists = errors.New("key already exists")

var errKeyGone = errors.New("the key was deleted, or recreated by another client")

// RemoteKV is a key that this program has created.
type RemoteKV struct {
	c        *client.Client
	key      string
	revision int64 // create revision
	value    string
}

// EphemeralKV is a key attached to a session's lease.
type EphemeralKV struct{ RemoteKV }

// Key returns the key.
func (rk *RemoteKV) Key() string { return rk.key }

// Revision returns the revision that created the key.
func (rk *RemoteKV) Revision() int64 { return rk.revision }

// Value returns the value that was put last through rk.
func (rk *RemoteKV) Value() string { return rk.value }

// Delete deletes the key. It does nothing if the key is gone or was created again by somebody else.
func (rk *RemoteKV) Delete() error {
	_, err := rk.change(client.OpDelete(rk.key))
	return err
}

// Put changes the value, and keeps the lease. It fails if the key is gone or was created again by somebody else.
func (rk *RemoteKV) Put(val string) error {
	changed, err := rk.change(client.OpPut(rk.key, val, client.WithIgnoreLease()))
	if err != nil {
		return err
	}
	if !changed {
		return errKeyGone
	}
	rk.value = val
	return nil
}

func (rk *RemoteKV) change(op client.Op) (bool, error) {
	r, err := rk.c.Txn(rk.c.Ctx()).If(client.Compare(client.CreateRevision(rk.key), "=", rk.revision)).Then(op).Commit()
	return err == nil && r.Succeeded, err
}

// create makes a new key, or returns ErrKeyExists.
func create(ctx context.Context, c *client.Client, key, value string) (*RemoteKV, error) {
	r, err := c.Txn(ctx).If(client.Compare(client.CreateRevision(key), "=", 0)).Then(client.OpPut(key, value)).Commit()
	if err != nil {
		return nil, err
	}
	if !r.Succeeded {
		return nil, ErrKeyExists
	}
	return &RemoteKV{c: c, key: key, revision: r.Header.Revision, value: value}, nil
}

// timeKey returns prefix followed by the time in nanoseconds, as in etcd's recipes. The time is only for human readers: revisions
// determine the order.
func timeKey(prefix string) string { return fmt.Sprint(prefix, time.Now().UnixNano()) }
