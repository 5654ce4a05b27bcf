package apply

import (
	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/legacy"
)

// senderOf returns the user for whom a request was proposed. It is zero for internal requests and if authentication was off.
func senderOf(r *pb.InternalRaftRequest) auth.Identity {
	return auth.Identity{User: r.GetHeader().GetUsername(), Revision: r.GetHeader().GetAuthRevision()}
}

// applyAuth applies an auth request, and returns false for any other request. The response to Authenticate is an auth.Login. The
// other requests have no response.
func (s *State) applyAuth(r *pb.InternalRaftRequest, index uint64) (Result, bool) {
	var err error
	switch {
	case r.Authenticate != nil:
		login, err := s.Auth.Login(r.Authenticate.Name, r.Authenticate.SimpleToken, index+legacy.TokenOffset(s.Members.Version()))
		return result(&login, err), true
	case r.AuthEnable != nil:
		err = s.Auth.Enable()
	case r.AuthDisable != nil:
		s.Auth.Disable()
	case r.AuthUserAdd != nil:
		u := r.AuthUserAdd
		err = s.Auth.AddUser(&pb.AuthUserAddRequest{Name: u.Name, Options: u.Options, HashedPassword: legacy.PasswordHash(u.Password, u.HashedPassword)})
	case r.AuthUserDelete != nil:
		err = s.Auth.DeleteUser(r.AuthUserDelete.Name)
	case r.AuthUserChangePassword != nil:
		u := r.AuthUserChangePassword
		err = s.Auth.ChangePassword(&pb.AuthUserChangePasswordRequest{Name: u.Name, HashedPassword: legacy.PasswordHash(u.Password, u.HashedPassword)})
	case r.AuthUserGrantRole != nil:
		err = s.Auth.GrantRole(r.AuthUserGrantRole.User, r.AuthUserGrantRole.Role)
	case r.AuthUserRevokeRole != nil:
		err = s.Auth.RevokeRole(r.AuthUserRevokeRole.Name, r.AuthUserRevokeRole.Role)
	case r.AuthRoleAdd != nil:
		err = s.Auth.AddRole(r.AuthRoleAdd.Name)
	case r.AuthRoleDelete != nil:
		err = s.Auth.DeleteRole(r.AuthRoleDelete.Role)
	case r.AuthRoleGrantPermission != nil:
		err = s.Auth.GrantPermission(r.AuthRoleGrantPermission.Name, r.AuthRoleGrantPermission.Perm)
	case r.AuthRoleRevokePermission != nil:
		p := r.AuthRoleRevokePermission
		err = s.Auth.RevokePermission(p.Role, p.Key, p.RangeEnd)
	case r.AuthStatus != nil, r.AuthUserGet != nil, r.AuthUserList != nil, r.AuthRoleGet != nil, r.AuthRoleList != nil:
		// Only etcd members send these queries through the log, and only the proposer needs the result.
	default:
		return Result{}, false
	}
	return Result{Err: err}, true
}
