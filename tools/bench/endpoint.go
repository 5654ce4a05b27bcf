package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/etcdserverpb"
)

// endpoint is one member, through one of its APIs. It retries nothing.
type endpoint interface {
	put(context.Context, *etcdserverpb.PutRequest) error
	get(context.Context, *etcdserverpb.RangeRequest) error
	// watch opens a stream that lasts until the context is done.
	watch(context.Context, *etcdserverpb.WatchRequest) (receive func() (*etcdserverpb.WatchResponse, error), err error)
}

type grpcEndpoint struct{ *remote }

func (e grpcEndpoint) put(ctx context.Context, r *etcdserverpb.PutRequest) error {
	_, err := e.kv.Put(ctx, r)
	return err
}

func (e grpcEndpoint) get(ctx context.Context, r *etcdserverpb.RangeRequest) error {
	_, err := e.kv.Range(ctx, r)
	return err
}

func (e grpcEndpoint) watch(ctx context.Context, r *etcdserverpb.WatchRequest) (func() (*etcdserverpb.WatchResponse, error), error) {
	stream, err := etcdserverpb.NewWatchClient(e.conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	return stream.Recv, stream.Send(r)
}

// jsonEndpoint uses the JSON gateway over HTTP/1.1, so each request in flight has its own connection.
type jsonEndpoint struct {
	url    string
	client *http.Client
}

func newJSONEndpoint(url string) jsonEndpoint {
	return jsonEndpoint{url, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}}}
}

func (e jsonEndpoint) put(ctx context.Context, r *etcdserverpb.PutRequest) error {
	return e.call(ctx, "/v3/kv/put", r)
}

func (e jsonEndpoint) get(ctx context.Context, r *etcdserverpb.RangeRequest) error {
	return e.call(ctx, "/v3/kv/range", r)
}

func (e jsonEndpoint) watch(ctx context.Context, r *etcdserverpb.WatchRequest) (func() (*etcdserverpb.WatchResponse, error), error) {
	body, err := e.post(ctx, "/v3/watch", r)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { body.Close() })
	lines := json.NewDecoder(body)
	return func() (*etcdserverpb.WatchResponse, error) {
		var line struct{ Result, Error json.RawMessage }
		if err := lines.Decode(&line); err != nil {
			return nil, err
		}
		if line.Result == nil {
			return nil, fmt.Errorf("/v3/watch: %s", line.Error)
		}
		response := new(etcdserverpb.WatchResponse)
		return response, protojson.Unmarshal(line.Result, response)
	}, nil
}

func (e jsonEndpoint) call(ctx context.Context, path string, m proto.Message) error {
	body, err := e.post(ctx, path, m)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(io.Discard, body)
	return err
}

func (e jsonEndpoint) post(ctx context.Context, path string, m proto.Message) (io.ReadCloser, error) {
	data, err := protojson.Marshal(m)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url+path, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	response, err := e.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1024)) // The status is the error.
		return nil, fmt.Errorf("%s: %s: %s", path, response.Status, bytes.TrimSpace(text))
	}
	return response.Body, nil
}
