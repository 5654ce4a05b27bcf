package model

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// query returns the response to a read-only Auth request.
func (s *State) query(m proto.Message, a Answer) (proto.Message, error) {
	switch r := m.(type) {
	case *pb.AuthStatusRequest:
		return &pb.AuthStatusResponse{Header: s.laterHeader(a), Enabled: s.auth.enabled, AuthRevision: s.auth.revision}, nil
	case *pb.AuthenticateRequest:
		return s.authenticate(r, a)
	case *pb.AuthUserGetRequest:
		u := s.auth.users[r.Name]
		if u == nil {
			return nil, rpctypes.ErrGRPCUserNotFound
		}
		return &pb.AuthUserGetResponse{Header: s.laterHeader(a), Roles: u.roles}, nil
	case *pb.AuthUserListRequest:
		return &pb.AuthUserListResponse{Header: s.laterHeader(a), Users: slices.Sorted(maps.Keys(s.auth.users))}, nil
	case *pb.AuthRoleListRequest:
		return &pb.AuthRoleListResponse{Header: s.laterHeader(a), Roles: slices.Sorted(maps.Keys(s.auth.roles))}, nil
	case *pb.AuthRoleGetRequest:
		return s.roleGet(r, a)
	}
	return nil, nil
}

// authenticate checks a password. It accepts whatever token the member returned.
func (s *State) authenticate(r *pb.AuthenticateRequest, a Answer) (proto.Message, error) {
	u := s.auth.users[r.Name]
	switch {
	case !s.auth.enabled:
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	case u == nil || u.noPassword || u.password != r.Password:
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	got, _ := a.Response.(*pb.AuthenticateResponse)
	return &pb.AuthenticateResponse{Header: s.laterHeader(a), Token: got.GetToken()}, nil
}

func (s *State) roleGet(r *pb.AuthRoleGetRequest, a Answer) (proto.Message, error) {
	list, exists := s.auth.roles[r.Role]
	switch {
	case !exists:
		return nil, rpctypes.ErrGRPCRoleNotFound
	case r.Role == root:
		list = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte(openEnd)}}
	}
	got, _ := a.Response.(*pb.AuthRoleGetResponse)
	if samePermissions(list, got.GetPerm()) {
		list = got.GetPerm() // permissions with the same key may be in any order
	}
	return &pb.AuthRoleGetResponse{Header: s.laterHeader(a), Perm: list}, nil
}

func samePermissions(a, b []*authpb.Permission) bool {
	left := slices.Clone(b)
	for _, p := range a {
		i := slices.IndexFunc(left, func(q *authpb.Permission) bool { return proto.Equal(p, q) })
		if i < 0 {
			return false
		}
		left = slices.Delete(left, i, i+1)
	}
	return len(left) == 0
}

// hasHeader is a response with a header.
type hasHeader interface{ GetHeader() *pb.ResponseHeader }

// laterHeader returns the expected header of a response that a member builds after it has applied the request, and possibly later ones.
func (s *State) laterHeader(a Answer) *pb.ResponseHeader {
	var found *pb.ResponseHeader
	if h, ok := a.Response.(hasHeader); ok {
		found = h.GetHeader()
	}
	return atLeast(found, s.revision)
}

// headerOnlyResponse returns the response to a change of users or roles, which contains only a header.
func (s *State) headerOnlyResponse(m proto.Message, a Answer) proto.Message {
	h := s.laterHeader(a)
	switch m.(type) {
	case *pb.AuthEnableRequest:
		return &pb.AuthEnableResponse{Header: h}
	case *pb.AuthDisableRequest:
		return &pb.AuthDisableResponse{Header: h}
	case *pb.AuthUserAddRequest:
		return &pb.AuthUserAddResponse{Header: h}
	case *pb.AuthUserDeleteRequest:
		return &pb.AuthUserDeleteResponse{Header: h}
	case *pb.AuthUserChangePasswordRequest:
		return &pb.AuthUserChangePasswordResponse{Header: h}
	case *pb.AuthUserGrantRoleRequest:
		return &pb.AuthUserGrantRoleResponse{Header: h}
	case *pb.AuthUserRevokeRoleRequest:
		return &pb.AuthUserRevokeRoleResponse{Header: h}
	case *pb.AuthRoleAddRequest:
		return &pb.AuthRoleAddResponse{Header: h}
	case *pb.AuthRoleDeleteRequest:
		return &pb.AuthRoleDeleteResponse{Header: h}
	case *pb.AuthRoleGrantPermissionRequest:
		return &pb.AuthRoleGrantPermissionResponse{Header: h}
	case *pb.AuthRoleRevokePermissionRequest:
		return &pb.AuthRoleRevokePermissionResponse{Header: h}
	}
	return nil
}
