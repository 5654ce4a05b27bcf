package recipe

import "quoin.dev/client"

// Queue is a distributed FIFO queue that delivers each element to one consumer. It is safe for concurrent use.
type Queue struct {
	c      *client.Client
	prefix string // of the keys of elements
}

// NewQueue returns the queue identified by the prefix.
func NewQueue(client *client.Client, keyPrefix string) *Queue { return &Queue{client, keyPrefix + "/"} }

// Enqueue adds an element.
func (q *Queue) Enqueue(val string) error {
	for {
		_, err := create(q.c.Ctx(), q.c, timeKey(q.prefix), val)
		if err != ErrKeyExists { // otherwise another producer used the same nanosecond
			return err
		}
	}
}

// Dequeue removes and returns the first element. It blocks while the queue is empty.
func (q *Queue) Dequeue() (string, error) { return dequeue(q.c, q.prefix, client.WithFirstCreate()) }

// dequeue waits for a key with the prefix, deletes the first one and returns its value.
func dequeue(c *client.Client, prefix string, first []client.OpOption) (value string, err error) {
	ctx := c.Ctx()
	err = waitUntil(ctx, c, func() (bool, int64, error) {
		for {
			r, err := c.Get(ctx, prefix, first...)
			if err != nil || len(r.Kvs) == 0 {
				return false, r.GetHeader().GetRevision(), err
			}
			kv := r.Kvs[0]
			taken, err := c.Txn(ctx).
				If(client.Compare(client.ModRevision(string(kv.Key)), "=", kv.ModRevision)).
				Then(client.OpDelete(string(kv.Key))).
				Commit()
			if err != nil {
				return false, 0, err
			}
			if taken.Succeeded { // otherwise another consumer took it
				value = string(kv.Value)
				return true, 0, nil
			}
		}
	}, prefix, client.WithPrefix(), client.WithFilterDelete())
	return value, err
}
