package legacy

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
)

// Watcher delivers changes.
type Watcher interface {
	// Next waits for the next change. An Error with the code ErrorCodeEventIndexCleared means that changes were missed. Get the
	// node, and watch again after the index of that response.
	Next(context.Context) (*Response, error)
}

// WatcherOptions of KeysAPI.Watcher.
type WatcherOptions struct {
	AfterIndex uint64 // watch the changes after this index; 0 = from now on
	Recursive  bool   // also watch the node's descendants
}

type watcher struct {
	keys *keys
	key  string
	opts WatcherOptions
}

func (k *keys) Watcher(key string, opts *WatcherOptions) Watcher {
	w := &watcher{keys: k, key: key}
	if opts != nil {
		w.opts = *opts
	}
	return w
}

func (w *watcher) Next(ctx context.Context) (*Response, error) {
	for {
		q := url.Values{"wait": {"true"}, "recursive": {strconv.FormatBool(w.opts.Recursive)}}
		if w.opts.AfterIndex > 0 {
			q.Set("waitIndex", strconv.FormatUint(w.opts.AfterIndex+1, 10))
		}
		resp, err := w.keys.do(ctx, request{method: http.MethodGet, path: w.key, query: q, longPoll: true})
		if errors.Is(err, ErrEmptyBody) { // the server ended the long poll
			continue
		}
		if err != nil {
			return nil, err
		}
		w.opts.AfterIndex = resp.Node.ModifiedIndex
		return resp, nil
	}
}
