package concurrency

import (
	"context"

	"quoin.dev/api/rpctypes"

	"quoin.dev/client"
)

// STM is a software transactional memory. It buffers writes and commits them atomically. If the commit conflicts under the
// Isolation level, NewSTM runs its function again.
type STM interface {
	// Get returns the value of the first key, or "" if it is missing. It prefetches the other keys in the same request. If the
	// request fails, the function is aborted and NewSTM returns the error.
	Get(key ...string) string
	// Put sets the value of a key at commit.
	Put(key, val string, opts ...client.OpOption)
	// Rev returns the revision of the last change of a key, 0 if there is none.
	Rev(key string) int64
	// Del deletes a key at commit.
	Del(key string)

	commit() (*client.TxnResponse, error)
	reset()
}

// Isolation is a transaction's isolation level.
type Isolation int

// Isolation levels, from strongest to weakest.
const (
	// SerializableSnapshot reads at the revision of the first read, and retries if a key it read or writes has changed since.
	SerializableSnapshot Isolation = iota
	// Serializable reads at the revision of the first read, and retries if a key it read has changed since.
	Serializable
	// RepeatableReads reads each key once, on first use, and retries if one has changed since.
	RepeatableReads
	// ReadCommitted reads each key once, on first use, and commits without checking for conflicts.
	ReadCommitted
)

type stmOptions struct {
	isolation Isolation
	ctx       context.Context
	prefetch  []string
}

// STMOption configures an STM.
type STMOption func(*stmOptions)

// WithIsolation sets the isolation level. The default is SerializableSnapshot.
func WithIsolation(lvl Isolation) STMOption { return func(o *stmOptions) { o.isolation = lvl } }

// WithAbortContext sets the context of all requests. The default is the client's context.
func WithAbortContext(ctx context.Context) STMOption { return func(o *stmOptions) { o.ctx = ctx } }

// WithPrefetch reads keys in one request, before each run of the function.
func WithPrefetch(keys ...string) STMOption {
	return func(o *stmOptions) { o.prefetch = append(o.prefetch, keys...) }
}

// NewSTM runs apply until its writes commit. If apply or a request fails, NewSTM returns the error. If the commit itself
// fails, the writes may still have been applied, since only the response may be lost. After any other error nothing is written.
func NewSTM(c *client.Client, apply func(STM) error, so ...STMOption) (*client.TxnResponse, error) {
	o := stmOptions{ctx: c.Ctx()}
	for _, opt := range so {
		opt(&o)
	}
	s := &stm{c: c, o: o}
	for {
		resp, err := s.attempt(apply)
		if err != nil {
			return nil, err
		}
		if resp != nil {
			return resp, nil
		}
	}
}

// stmError carries an error out of the function of NewSTM.
type stmError struct{ error }

// attempt runs the function once. The response is nil if it has to run again.
func (s *stm) attempt(apply func(STM) error) (resp *client.TxnResponse, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case stmError:
			if resp, err = nil, r.error; err == rpctypes.ErrCompacted {
				err = nil // the revision of the first read is compacted; retry at a new one
			}
		default:
			panic(r)
		}
	}()
	s.reset()
	if len(s.o.prefetch) > 0 {
		s.fetch(s.o.prefetch)
	}
	if err := apply(s); err != nil {
		return nil, err
	}
	return s.commit()
}

// NewSTMRepeatable is NewSTM with RepeatableReads. Deprecated: use NewSTM.
func NewSTMRepeatable(ctx context.Context, c *client.Client, apply func(STM) error) (*client.TxnResponse, error) {
	return NewSTM(c, apply, WithAbortContext(ctx), WithIsolation(RepeatableReads))
}

// NewSTMSerializable is NewSTM with Serializable. Deprecated: use NewSTM.
func NewSTMSerializable(ctx context.Context, c *client.Client, apply func(STM) error) (*client.TxnResponse, error) {
	return NewSTM(c, apply, WithAbortContext(ctx), WithIsolation(Serializable))
}

// NewSTMReadCommitted is NewSTM with ReadCommitted. Deprecated: use NewSTM.
func NewSTMReadCommitted(ctx context.Context, c *client.Client, apply func(STM) error) (*client.TxnResponse, error) {
	return NewSTM(c, apply, WithAbortContext(ctx), WithIsolation(ReadCommitted))
}
