package recipe

import (
	"fmt"
	"strconv"
	"strings"

	"quoin.dev/client"
)

// PriorityQueue is a Queue whose elements have priorities. Lower numbers come first, and equal priorities are in FIFO order.
//
// Element n of priority p has the key queue/p/n. Enqueue also writes __queue/p, so that only one of two callers that read the
// same last number succeeds.
type PriorityQueue struct {
	c   *client.Client
	key string
}

// NewPriorityQueue returns the queue identified by the key.
func NewPriorityQueue(client *client.Client, key string) *PriorityQueue {
	return &PriorityQueue{client, key}
}

// Enqueue adds an element.
func (q *PriorityQueue) Enqueue(val string, pr uint16) error {
	ctx := q.c.Ctx()
	prefix := fmt.Sprintf("%s/%05d", q.key, pr)
	guard := "__" + prefix
	for {
		r, err := q.c.Get(ctx, prefix+"/", client.WithLastKey()...)
		if err != nil {
			return err
		}
		number := 0
		if len(r.Kvs) > 0 {
			last := strings.TrimPrefix(string(r.Kvs[0].Key), prefix+"/")
			if number, err = strconv.Atoi(last); err != nil {
				return fmt.Errorf("the key %s does not belong to a priority queue: %w", r.Kvs[0].Key, err)
			}
			number++
		}
		added, err := q.c.Txn(ctx).
			If(client.Compare(client.ModRevision(guard), "<", r.Header.Revision+1)).
			Then(client.OpPut(fmt.Sprintf("%s/%016d", prefix, number), val), client.OpPut(guard, "")).
			Commit()
		if err != nil || added.Succeeded {
			return err
		}
	}
}

// Dequeue removes and returns the first element. It blocks while the queue is empty.
func (q *PriorityQueue) Dequeue() (string, error) {
	return dequeue(q.c, q.key+"/", client.WithFirstKey())
}
