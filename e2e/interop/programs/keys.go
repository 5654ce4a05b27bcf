package main

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/clientv3util"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/client/v3/namespace"
)

// watch loses its place to a compaction, lists again, and goes on from there.
func watch(ctx context.Context, cli *clientv3.Client) error {
	first, err := cli.Put(ctx, "w/a", "1")
	if err != nil {
		return err
	}
	for _, value := range []string{"2", "3"} {
		if _, err := cli.Put(ctx, "w/a", value); err != nil {
			return err
		}
	}
	if _, err := cli.Compact(ctx, first.Header.Revision+2); err != nil {
		return err
	}
	from := first.Header.Revision
	for ctx.Err() == nil {
		ctx, cancel := context.WithCancel(ctx)
		for r := range cli.Watch(clientv3.WithRequireLeader(ctx), "w/", clientv3.WithPrefix(), clientv3.WithRev(from), clientv3.WithPrevKV()) {
			if err := r.Err(); errors.Is(err, rpctypes.ErrCompacted) {
				fmt.Println("compacted, list again")
				list, err := cli.Get(ctx, "w/", clientv3.WithPrefix())
				if err != nil {
					cancel()
					return err
				}
				fmt.Printf("%s = %s\n", list.Kvs[0].Key, list.Kvs[0].Value)
				from = list.Header.Revision + 1
				if _, err := cli.Delete(ctx, "w/a"); err != nil {
					cancel()
					return err
				}
				break
			} else if err != nil {
				cancel()
				return err
			}
			for _, e := range r.Events {
				if e.Type == mvccpb.DELETE {
					fmt.Printf("%s was %s\n", e.Kv.Key, e.PrevKv.Value)
					cancel()
					return nil
				}
			}
		}
		cancel()
	}
	return ctx.Err()
}

// swap writes only what nobody else has written.
func swap(ctx context.Context, cli *clientv3.Client) error {
	created, err := cli.Txn(ctx).If(clientv3util.KeyMissing("s")).Then(clientv3.OpPut("s", "one")).Commit()
	if err != nil {
		return err
	}
	for range 2 {
		r, err := cli.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision("s"), "=", created.Header.Revision), clientv3.Compare(clientv3.Value("s"), "=", "one")).
			Then(clientv3.OpPut("s", "two", clientv3.WithPrevKV())).
			Else(clientv3.OpGet("s")).
			Commit()
		if err != nil {
			return err
		}
		if r.Succeeded {
			fmt.Printf("swapped, was %s\n", r.Responses[0].GetResponsePut().PrevKv.Value)
		} else {
			fmt.Printf("not swapped, is %s\n", r.Responses[0].GetResponseRange().Kvs[0].Value)
		}
	}
	_, err = cli.Put(ctx, "", "no key")
	fmt.Println(errors.Is(err, rpctypes.ErrEmptyKey), err)
	return nil
}

// within keeps a part of a program to its own keys.
func within(ctx context.Context, cli *clientv3.Client) error {
	kv, watcher := namespace.NewKV(cli.KV, "team/"), namespace.NewWatcher(cli.Watcher, "team/")
	if _, err := cli.Put(ctx, "other", "not ours"); err != nil {
		return err
	}
	changes := watcher.Watch(ctx, "", clientv3.WithPrefix())
	if _, err := kv.Put(ctx, "a", "1"); err != nil {
		return err
	}
	for _, e := range (<-changes).Events {
		fmt.Printf("%v %s\n", e.Type, e.Kv.Key)
	}
	all, err := kv.Get(ctx, "", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	plain, err := cli.Get(ctx, "team/a")
	if err != nil {
		return err
	}
	fmt.Printf("%d key, %s, outside %s\n", all.Count, all.Kvs[0].Key, plain.Kvs[0].Key)
	return nil
}

// objects are updated as the API server of Kubernetes does it.
func objects(ctx context.Context, cli *clientv3.Client) error {
	k, err := kubernetes.New(clientv3.Config{Endpoints: cli.Endpoints()})
	if err != nil {
		return err
	}
	defer k.Close()
	created, err := k.Kubernetes.OptimisticPut(ctx, "/registry/pods/a", []byte("v1"), 0, kubernetes.PutOptions{GetOnFailure: true})
	if err != nil {
		return err
	}
	for _, expected := range []int64{created.Revision, created.Revision} {
		r, err := k.Kubernetes.OptimisticPut(ctx, "/registry/pods/a", []byte("v2"), expected, kubernetes.PutOptions{GetOnFailure: true})
		if err != nil {
			return err
		}
		if r.Succeeded {
			fmt.Println("updated")
		} else {
			fmt.Printf("conflict, it is %s\n", r.KV.Value)
		}
	}
	list, err := k.Kubernetes.List(ctx, "/registry/pods/", kubernetes.ListOptions{Limit: 10})
	if err != nil {
		return err
	}
	count, err := k.Kubernetes.Count(ctx, "/registry/", kubernetes.CountOptions{})
	if err != nil {
		return err
	}
	fmt.Printf("%d listed, %d in all\n", len(list.Kvs), count)
	return nil
}
