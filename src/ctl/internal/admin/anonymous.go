package admin

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"quoin.dev/client"
)

// TryWithoutLogin sends one request to a unary or streaming method of m, and returns the gRPC status of the first response. It uses no
// password or token, but still presents the client certificate.
func (c *Cluster) TryWithoutLogin(ctx context.Context, m Member, method string, request proto.Message) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	cfg := c.cfg
	cfg.Endpoints, cfg.Username, cfg.Password, cfg.Token = []string{m.Endpoint}, "", "", ""
	cl, err := client.New(cfg)
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer cl.Close()
	stream, err := cl.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method, grpc.WaitForReady(true))
	if err == nil {
		err = stream.SendMsg(request)
	}
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	return stream.RecvMsg(new(emptypb.Empty))
}
