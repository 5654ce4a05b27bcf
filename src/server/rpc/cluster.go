package rpc

import (
	"context"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/types"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

// clusterServer serves etcdserverpb.Cluster. Its response headers carry no revision, since membership has none.
type clusterServer struct {
	pb.UnimplementedClusterServer
	m *member.Member
}

func (s *clusterServer) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.Linearizable {
		if err := s.m.ReadIndex(ctx); err != nil {
			return nil, toWire(err)
		}
	}
	// Measured first, because a flood of calls would otherwise build all their lists before any is charged.
	if hold, bytes := holdOf(ctx), listBytes(s.m.Topology.Members()); !hold.Extend(bytes) {
		if err := hold.Reserve(ctx, bytes); err != nil {
			return nil, toWire(err)
		}
	}
	return &pb.MemberListResponse{Header: s.m.Header(0), Members: memberList(s.m.Topology.Members())}, nil
}

// listBytes estimates the memory of a member list while it is built and encoded.
func listBytes(members []membership.Member) (bytes int64) {
	for _, m := range members {
		bytes += listedKeyBytes + int64(len(m.Name))
		for _, urls := range [][]string{m.PeerURLs, m.ClientURLs} {
			for _, url := range urls {
				bytes += listedKeyBytes + int64(len(url))
			}
		}
	}
	return bytes
}

func (s *clusterServer) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	urls, err := memberURLs(r.PeerURLs)
	if err != nil {
		return nil, err
	}
	added, all, err := s.m.Reconfig.Add(ctx, urls, r.IsLearner)
	if err != nil {
		return nil, toWire(err)
	}
	return &pb.MemberAddResponse{Header: s.m.Header(0), Member: memberOf(added), Members: memberList(all)}, nil
}

func (s *clusterServer) MemberRemove(ctx context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	left, err := s.m.Reconfig.Remove(ctx, r.ID)
	if err != nil {
		return nil, toWire(err)
	}
	return &pb.MemberRemoveResponse{Header: s.m.Header(0), Members: memberList(left)}, nil
}

// MemberUpdate rejects invalid peer URLs, which etcd accepts.
func (s *clusterServer) MemberUpdate(ctx context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	urls, err := memberURLs(r.PeerURLs)
	if err != nil {
		return nil, err
	}
	all, err := s.m.Reconfig.Update(ctx, r.ID, urls)
	if err != nil {
		return nil, toWire(err)
	}
	return &pb.MemberUpdateResponse{Header: s.m.Header(0), Members: memberList(all)}, nil
}

func (s *clusterServer) MemberPromote(ctx context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	// The access check has accepted these credentials, so the common name counts if there is no token.
	all, err := s.m.Reconfig.Promote(ctx, auth.Credentials{Token: tokenOf(ctx), CommonName: commonName(ctx)}, r.ID)
	if err != nil {
		return nil, toWire(err)
	}
	return &pb.MemberPromoteResponse{Header: s.m.Header(0), Members: memberList(all)}, nil
}

// memberURLs checks peer URLs and sorts them, the order in which every member lists them.
func memberURLs(list []string) ([]string, error) {
	urls, err := types.NewURLs(list)
	if err != nil {
		return nil, rpctypes.ErrGRPCMemberBadURLs
	}
	return urls.StringSlice(), nil
}

func memberList(members []membership.Member) []*pb.Member {
	list := make([]*pb.Member, len(members))
	for i, m := range members {
		list[i] = memberOf(m)
	}
	return list
}

func memberOf(m membership.Member) *pb.Member {
	return &pb.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner}
}
