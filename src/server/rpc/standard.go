package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/vtcodec"
)

// A server normally reads requests from gRPC's transport and hands it encoded responses. Interceptors, stats handlers, size limits and
// codecs would miss the former and could not read the latter. Options are opaque, so a server with any additional option takes the
// standard path: every message goes through gRPC's public API, and has the type that its method declares.

// decodeUnary is a grpc.UnaryServerInterceptor. It is the last one, so that no other sees an encoded response.
func decodeUnary(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	response, err := handler(ctx, request)
	if err != nil {
		return response, err
	}
	return decodeResponse(response)
}

// decodeStream is the grpc.StreamServerInterceptor that corresponds to decodeUnary.
func (a *admission) decodeStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if _, ours := a.streams[info.FullMethod]; !ours {
		return handler(server, stream) // it may expect the stream type of its own interceptor
	}
	return handler(server, decodingStream{stream})
}

type decodingStream struct{ grpc.ServerStream }

// SendMsg implements grpc.ServerStream.
func (s decodingStream) SendMsg(response any) error {
	message, err := decodeResponse(response)
	if err != nil {
		return err
	}
	return s.ServerStream.SendMsg(message)
}

// decodeResponse decodes and frees a response that a handler has encoded. It returns any other response unchanged.
func decodeResponse(response any) (any, error) {
	var message interface{ UnmarshalVT([]byte) error }
	switch r := response.(type) {
	case *rangeReply:
		message = new(pb.RangeResponse)
	case streamReply:
		message = new(pb.RangeStreamResponse)
	case *watchMessage:
		message = new(pb.WatchResponse)
	case *outlinedReply:
		if _, ok := r.response.(*pb.TxnResponse); ok {
			message = new(pb.TxnResponse)
		} else {
			message = new(pb.DeleteRangeResponse)
		}
	default:
		return response, nil
	}
	buffers, err := vtcodec.Codec{}.Marshal(response)
	if err == nil {
		defer buffers.Free()
		err = message.UnmarshalVT(buffers.Materialize())
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "grpc: error while marshaling: %v", err)
	}
	return message, nil
}

// handOver charges a response that gRPC will encode, until handedOver. It returns the size.
func (c *callContext) handOver(response any) (bytes int) {
	bytes = encodedSize(response)
	if c.relay != nil {
		c.relay.Forward(int64(bytes))
	} else {
		c.hold.Sending(int64(bytes), int64(bytes))
	}
	return bytes
}

// handedOver ends the charge of handOver, unless the gateway does that once it has written the response.
func (c *callContext) handedOver(bytes int) {
	if c.relay == nil {
		c.hold.Sent(int64(bytes))
	}
}
