package rpc

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
)

// slowLog logs requests that take longer than a limit. A CPU profile takes as long as its caller asks, and is not logged.
type slowLog struct {
	limit  time.Duration
	logger *zap.Logger
}

// unary is a grpc.UnaryServerInterceptor.
func (s slowLog) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	start := monotonic()
	response, err := handler(ctx, request)
	if took := monotonic() - start; took > s.limit && info.FullMethod != usagepb.Usage_Profile_FullMethodName {
		s.logRequest(ctx, time.Now().Add(-took), took, request, response, info.FullMethod, err)
	}
	return response, err
}

func (s slowLog) logRequest(ctx context.Context, start time.Time, took time.Duration, request, response any, method string, err error) {
	fields := []zap.Field{
		zap.Time("start time", start),
		zap.Duration("time spent", took),
		zap.String("response type", method),
		zap.Int64("request count", requestCount(request, response)),
		zap.Int("request size", encodedSize(request)),
		zap.Int64("response count", responseCount(response)),
		zap.Int("response size", encodedSize(response)),
		zap.String("request content", describe(request)),
	}
	if p, ok := peer.FromContext(ctx); ok {
		fields = append(fields, zap.Stringer("remote", p.Addr))
	}
	if err != nil {
		fields = append(fields, zap.Error(err))
	}
	s.logger.Warn("request stats", fields...)
}

// encodedSize returns the size of a message in bytes, or 0 if there is none.
func encodedSize(message any) int {
	switch m := message.(type) {
	case interface{ encodedBytes() int }:
		return m.encodedBytes()
	case interface{ SizeVT() int }:
		return m.SizeVT()
	}
	return 0
}

// requestCount returns 1 for a put, the number of operations in the branch that a transaction ran, and 0 for other requests.
func requestCount(request, response any) int64 {
	if r, ok := response.(*outlinedReply); ok {
		response = r.response
	}
	switch r := request.(type) {
	case *pb.PutRequest:
		return 1
	case *pb.TxnRequest:
		switch result, _ := response.(*pb.TxnResponse); {
		case result == nil:
		case result.Succeeded:
			return int64(len(r.Success))
		default:
			return int64(len(r.Failure))
		}
	}
	return 0
}

// responseCount returns the number of keys that a request matched or deleted. For a range, that includes the keys beyond its limit.
func responseCount(response any) (keys int64) {
	switch r := response.(type) {
	case *rangeReply:
		return r.count
	case *outlinedReply:
		return responseCount(r.response)
	case *pb.RangeResponse:
		return r.GetCount()
	case *pb.DeleteRangeResponse:
		return r.GetDeleted()
	case *pb.TxnResponse:
		for _, op := range r.GetResponses() {
			keys += op.GetResponseRange().GetCount() + op.GetResponseDeleteRange().GetDeleted() + responseCount(op.GetResponseTxn())
		}
	}
	return keys
}

// shownKeyBytes bounds the logged length of a key. shownOps bounds the logged operations per transaction branch.
const (
	shownKeyBytes = 128
	shownOps      = 4
)

// describe formats the keys of a request for the log. It never includes values or passwords (CVE-2021-28235).
func describe(request any) string {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return span(r.Key, r.RangeEnd) + fmt.Sprintf(" limit:%d revision:%d", r.Limit, r.Revision)
	case *pb.PutRequest:
		return span(r.Key, nil) + fmt.Sprintf(" value_size:%d", len(r.Value))
	case *pb.DeleteRangeRequest:
		return span(r.Key, r.RangeEnd)
	case *pb.TxnRequest:
		return fmt.Sprintf("compares:%d success:%s failure:%s", len(r.Compare), describeOps(r.Success), describeOps(r.Failure))
	}
	return ""
}

func describeOps(ops []*pb.RequestOp) string {
	var list []string
	for _, op := range ops[:min(len(ops), shownOps)] {
		switch o := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			list = append(list, "range<"+describe(o.RequestRange)+">")
		case *pb.RequestOp_RequestPut:
			list = append(list, "put<"+describe(o.RequestPut)+">")
		case *pb.RequestOp_RequestDeleteRange:
			list = append(list, "delete_range<"+describe(o.RequestDeleteRange)+">")
		case *pb.RequestOp_RequestTxn:
			list = append(list, "txn")
		}
	}
	if more := len(ops) - shownOps; more > 0 {
		list = append(list, fmt.Sprintf("and %d more", more))
	}
	return "[" + strings.Join(list, " ") + "]"
}

func span(key, end []byte) string {
	if len(end) == 0 {
		return fmt.Sprintf("key:%q", shorten(key))
	}
	return fmt.Sprintf("key:%q range_end:%q", shorten(key), shorten(end))
}

func shorten(key []byte) []byte { return key[:min(len(key), shownKeyBytes)] }
