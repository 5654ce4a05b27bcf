//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/sleep"
	"quoin.dev/pkg/vtcodec"
	"quoin.dev/quoin/robustness/greedy"
)

// load runs until ctx ends.
type load func(ctx context.Context, store greedy.Store, address string) (summary string, err error)

type loadCase struct {
	name    string
	command []string
	load    load
}

// cases returns all cases. Those that compact the history come last, since others watch it from the start.
func cases() (all []loadCase) {
	add := func(name, command string, l load) { all = append(all, loadCase{name, strings.Fields(command), l}) }
	const proxy, namespace = "grpc-proxy start", "grpc-proxy start --namespace=" + greedy.Prefix
	add("watch-x10", proxy, greedily(greedy.Find("watch").WithClients(20_000)))
	add("watch", proxy, greedily(greedy.Find("watch")))
	add("leak-x15", proxy, greedily(greedy.Find("leak").WithClients(15_000)))
	add("range-flood-x10", proxy, greedily(greedy.Find("range-flood").WithClients(2000)))
	add("watcher-flood", proxy, repeat(20, watchKeys))
	add("scrapes", proxy, repeat(1500, get("/metrics")))
	add("own-scrapes", proxy, repeat(1500, get("/proxy/metrics")))
	add("expanding-txn", proxy, repeat(8, expandingTxn))
	add("namespace-expanding-txn", namespace, repeat(8, expandingTxn))
	add("namespace-list", namespace, repeat(50, listPart))
	for _, l := range greedy.Loads() {
		if l.Name != "watch" {
			add(l.Name, proxy, greedily(l))
		}
	}
	add("watch-live-rewrite", proxy, greedily(greedy.Find("watch-live"), greedy.Find("rewrite")))
	add("gateway-leak-x15", "gateway start", greedily(greedy.Find("leak").WithClients(15_000)))
	add("gateway-unread", "gateway start", greedily(greedy.Find("unread")))
	add("v2-big-put", "v2 start", repeat(300, putV2))
	add("v2-list", "v2 start", repeat(50, get("/v2/keys/load?recursive=true")))
	add("v2-wait", "v2 start", repeat(15_000, get("/v2/keys/none?wait=true")))
	return all
}

// greedily runs loads of package greedy beside its polite client.
func greedily(loads ...greedy.Load) load {
	return func(ctx context.Context, store greedy.Store, address string) (string, error) {
		r, err := greedy.Run(context.WithoutCancel(ctx), greedy.Options{Endpoint: address, Store: store, Duration: *duration}, loads...)
		if err == nil && r.Polite.Errors > 0 {
			err = errors.New("the polite client failed: " + r.Polite.FirstError)
		}
		return fmt.Sprintf("%s %s", r.Greedy, r.Greedy.FirstError), err
	}
}

// repeat runs clients that each repeat a request.
func repeat(clients int, request func(ctx context.Context, address string, client int) error) load {
	return func(ctx context.Context, _ greedy.Store, address string) (string, error) {
		var running sync.WaitGroup
		var finished, failed atomic.Int64
		var lastError atomic.Value
		lastError.Store("")
		for client := range clients {
			running.Go(func() {
				for ctx.Err() == nil {
					if err := request(ctx, address, client); err == nil {
						finished.Add(1)
					} else if sleep.For(ctx, time.Second) == nil {
						failed.Add(1)
						lastError.Store(err.Error())
					}
				}
			})
		}
		running.Wait()
		return fmt.Sprintf("%d clients: %d finished, %d failed %.150s", clients, finished.Load(), failed.Load(), lastError.Load()), nil
	}
}

func fetch(ctx context.Context, method, url, form string) error {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(form))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(text)))
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func get(path string) func(context.Context, string, int) error {
	return func(ctx context.Context, address string, _ int) error {
		return fetch(ctx, "GET", "http://"+address+path, "")
	}
}

var largeForm = "value=" + strings.Repeat("v", 1_000_000)

// putV2 writes the 10 MB that v2-list reads.
func putV2(ctx context.Context, address string, client int) error {
	return fetch(ctx, "PUT", fmt.Sprintf("http://%s/v2/keys/load/%d", address, client%10), largeForm)
}

// call runs f with a new connection.
func call(address string, f func(*grpc.ClientConn) error) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(vtcodec.Codec{}), grpc.MaxCallRecvMsgSize(1<<30)))
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(conn)
}

// expandingTxn sends 1.4 MB of empty comparisons, which decode to 50 times that. The member refuses them.
func expandingTxn(ctx context.Context, address string, _ int) error {
	return call(address, func(conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{}}, 700_000)})
		return err
	})
}

func listPart(ctx context.Context, address string, client int) error {
	return call(address, func(conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: int64(10_000 + client)})
		return err
	})
}

// watchKeys adds watchers of different keys to one stream until ctx ends, whether or not the proxy accepts them.
func watchKeys(ctx context.Context, address string, client int) error {
	return call(address, func(conn *grpc.ClientConn) error {
		stream, err := pb.NewWatchClient(conn).Watch(ctx)
		for n := 0; err == nil; n++ {
			create := &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "%d/%d", client, n)}
			if err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err == nil {
				_, err = stream.Recv()
			}
		}
		return err
	})
}
