package console

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/ctl/internal/keys"
)

func (r *request) get(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
	return keys.Shorten(r.getPage)(ctx, key, opts...)
}

func (r *request) store() *keys.Store {
	return &keys.Store{Client: r.client, Timeout: r.Timeout, Get: r.get}
}

// lookup returns a key at a revision (0 = now), or nil.
func (r *request) lookup(key string, revision int64) (*mvccpb.KeyValue, error) {
	resp, err := r.get(r.ctx, key, client.WithRev(revision))
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0], nil
}

func (r *request) reader(prefix, from string, opts ...client.OpOption) *pages.Reader {
	reader := pages.New(r.get, prefix, 0, opts...)
	reader.Skip(from)
	return reader
}

// scanned is the progress of a scan.
type scanned struct{ Keys, Total, Revision int64 }

// scan yields the keys of a reader, and counts them in progress. An error fails the request.
func (r *request) scan(reader *pages.Reader, progress *scanned) iter.Seq[*mvccpb.KeyValue] {
	return func(yield func(*mvccpb.KeyValue) bool) {
		for {
			page, err := reader.Next(r.ctx)
			if err != nil {
				if !errors.Is(err, io.EOF) {
					r.fail(err)
				}
				return
			}
			progress.Total, progress.Revision = max(progress.Total, page.Count), reader.Revision()
			for _, kv := range page.Kvs {
				if progress.Keys++; !yield(kv) {
					return
				}
			}
		}
	}
}

// parallelCalls keeps a page of leases or users at two round trips.
const parallelCalls = 25

// callEach makes one call for each item, concurrently. An error fails the request.
func callEach[In, Out any](r *request, items []In, fn func(context.Context, In) (Out, error)) ([]Out, error) {
	results, slots := make([]Out, len(items)), make(chan struct{}, parallelCalls)
	var wg sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := r.call()
			defer cancel()
			var err error
			if results[i], err = fn(ctx, item); err != nil {
				r.fail(err)
			}
		})
	}
	wg.Wait()
	return results, r.ctx.Err()
}
