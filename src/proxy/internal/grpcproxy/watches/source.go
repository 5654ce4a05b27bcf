package watches

import (
	pb "quoin.dev/api/etcdserverpb"
)

// source holds everything that determines whether a member accepts a watch and which events it sends. Watchers with the same
// source can share a feed.
type source struct {
	key, end                string
	prevKV, noPut, noDelete bool

	token  string // the caller's token, so that no caller receives events authorized for another
	leader bool   // ends when its member has no leader
}

func newSource(r *pb.WatchCreateRequest, token string, leader bool) source {
	s := source{key: string(r.Key), end: string(r.RangeEnd), prevKV: r.PrevKv, token: token, leader: leader}
	if s.key == "" {
		s.key = "\x00" // as a member does
	}
	for _, f := range r.Filters {
		s.noPut = s.noPut || f == pb.WatchCreateRequest_NOPUT
		s.noDelete = s.noDelete || f == pb.WatchCreateRequest_NODELETE
	}
	return s
}

// empty reports whether the range can contain no key. Members reject such a watch.
func (s source) empty() bool { return s.end != "" && s.end != "\x00" && s.end <= s.key }

// request returns the create request for an upstream watch from revision start.
func (s source) request(start int64, fragments bool) *pb.WatchRequest {
	r := &pb.WatchCreateRequest{
		Key: []byte(s.key), RangeEnd: []byte(s.end), StartRevision: start,
		PrevKv: s.prevKV, ProgressNotify: true, Fragment: fragments,
	}
	if s.noPut {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_NOPUT)
	}
	if s.noDelete {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_NODELETE)
	}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
}
