package rpc

import (
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/usagepb"
)

// rationed lists the methods whose memory grows with the member's state, and is not known before they run. Only so many calls of each
// run at a time. Their responses are charged once they exist.
var rationed = map[string]int{
	pb.Maintenance_Hash_FullMethodName:   2,
	pb.Maintenance_HashKV_FullMethodName: 2,
	usagepb.Usage_Top_FullMethodName:     2,
	pb.Auth_UserList_FullMethodName:      16,
	pb.Auth_UserGet_FullMethodName:       16,
	pb.Auth_RoleList_FullMethodName:      16,
	pb.Auth_RoleGet_FullMethodName:       16,
}

// ration has a value for each running call of a method. A nil ration has no limit.
type ration chan struct{}

func newRation(method string) ration {
	if calls, limited := rationed[method]; limited {
		return make(ration, calls)
	}
	return nil
}

// awaitRation returns when the call may run. It is called once the request has been read, so that a slow client delays nobody.
func (c *unaryCall) awaitRation() error {
	if c.ration == nil {
		return nil
	}
	select {
	case c.ration <- struct{}{}:
		c.hasRation = true
		return nil
	case <-c.Done():
		return toWire(c.Err())
	}
}

func (c *unaryCall) returnRation() {
	if c.hasRation {
		<-c.ration
	}
}
