package relay

import (
	"path"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// methods has the message types of the calls that the relay decodes.
var methods = map[string]struct {
	request, response proto.Message
	stream            bool // of responses
}{
	"range":       {new(pb.RangeRequest), new(pb.RangeResponse), false},
	"rangestream": {new(pb.RangeRequest), new(pb.RangeStreamResponse), true},
	"put":         {new(pb.PutRequest), new(pb.PutResponse), false},
	"deleterange": {new(pb.DeleteRangeRequest), new(pb.DeleteRangeResponse), false},
	"txn":         {new(pb.TxnRequest), new(pb.TxnResponse), false},
	"grant":       {new(pb.LeaseGrantRequest), new(pb.LeaseGrantResponse), false},
	"revoke":      {new(pb.LeaseRevokeRequest), new(pb.LeaseRevokeResponse), false},
	KeepAlive:     {new(pb.LeaseKeepAliveRequest), new(pb.LeaseKeepAliveResponse), true},
	Watch:         {new(pb.WatchRequest), new(pb.WatchResponse), true},
}

var (
	grpcPath    = regexp.MustCompile(`^/(etcdserver|v3lock|v3election)pb\.`)
	gatewayPath = regexp.MustCompile(`^/+v3(alpha|beta)?/`)
)

// methodOf returns the name that gRPC and the JSON gateway share for a call, or its path if it is not part of etcd's API.
func methodOf(urlPath string) (name string, json bool) {
	urlPath, _, _ = strings.Cut(urlPath, "?")
	json = gatewayPath.MatchString(urlPath)
	if !json && !grpcPath.MatchString(urlPath) {
		return urlPath, false
	}
	return strings.ToLower(strings.TrimPrefix(path.Base(urlPath), "Lease")), json
}
