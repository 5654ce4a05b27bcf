//go:build !norangestream

package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// list streams the keys, and falls back to Range as Kubernetes does.
func (c *client) list(ctx context.Context) error {
	stream, err := c.GetStream(ctx, keyPrefix, clientv3.WithPrefix())
	if err == nil {
		_, err = clientv3.GetStreamToGetResponse(stream)
	}
	if status.Code(err) == codes.Unimplemented {
		return c.listWithRange(ctx)
	}
	return err
}
