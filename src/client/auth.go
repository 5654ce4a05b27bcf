package client

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
)

// Responses of the Auth RPCs.
type (
	AuthenticateResponse             = pb.AuthenticateResponse
	AuthEnableResponse               = pb.AuthEnableResponse
	AuthDisableResponse              = pb.AuthDisableResponse
	AuthStatusResponse               = pb.AuthStatusResponse
	AuthUserAddResponse              = pb.AuthUserAddResponse
	AuthUserDeleteResponse           = pb.AuthUserDeleteResponse
	AuthUserChangePasswordResponse   = pb.AuthUserChangePasswordResponse
	AuthUserGrantRoleResponse        = pb.AuthUserGrantRoleResponse
	AuthUserGetResponse              = pb.AuthUserGetResponse
	AuthUserListResponse             = pb.AuthUserListResponse
	AuthUserRevokeRoleResponse       = pb.AuthUserRevokeRoleResponse
	AuthRoleAddResponse              = pb.AuthRoleAddResponse
	AuthRoleGrantPermissionResponse  = pb.AuthRoleGrantPermissionResponse
	AuthRoleGetResponse              = pb.AuthRoleGetResponse
	AuthRoleListResponse             = pb.AuthRoleListResponse
	AuthRoleRevokePermissionResponse = pb.AuthRoleRevokePermissionResponse
	AuthRoleDeleteResponse           = pb.AuthRoleDeleteResponse
)

// Permission grants read access, write access or both to a key or a key range.
type Permission = authpb.Permission

// PermissionType says what a Permission allows.
type PermissionType = authpb.Permission_Type

// Permission types. Read also covers watches, comparisons and previous values. Write also covers deletes.
const (
	PermRead      = authpb.Permission_READ
	PermWrite     = authpb.Permission_WRITE
	PermReadWrite = authpb.Permission_READWRITE
)

// UserAddOptions sets how a user authenticates.
type UserAddOptions = authpb.UserAddOptions

// StrToPermissionType parses read, write or readwrite, ignoring case.
func StrToPermissionType(s string) (PermissionType, error) {
	n, known := authpb.Permission_Type_value[strings.ToUpper(s)]
	if !known {
		return -1, fmt.Errorf("invalid permission type: %s", s)
	}
	return PermissionType(n), nil
}

// Auth manages access control: users have roles, and roles have permissions. Nothing is enforced before AuthEnable.
//
// With auth enabled, the calls require the root role. The exceptions are AuthStatus, Authenticate, UserGet for the caller's own
// user and RoleGet for the caller's own roles. Unauthorized calls fail with rpctypes.ErrPermissionDenied, or with ErrUserEmpty if
// the client has no credentials.
type Auth interface {
	// Authenticate exchanges a password for a token, for use in another client's Config.Token or in the gateway's "authorization"
	// header. A client with Config.Password obtains its own token and refreshes it when a member rejects it.
	Authenticate(ctx context.Context, name, password string) (*AuthenticateResponse, error)

	// AuthEnable makes the members require credentials. The root user must exist and have the root role, or the call fails with
	// rpctypes.ErrRootUserNotExist or ErrRootRoleNotExist.
	AuthEnable(ctx context.Context) (*AuthEnableResponse, error)
	// AuthDisable turns access control off. It keeps users, roles and permissions.
	AuthDisable(ctx context.Context) (*AuthDisableResponse, error)
	// AuthStatus returns whether auth is enabled, and the auth revision, which counts changes to users and roles.
	AuthStatus(ctx context.Context) (*AuthStatusResponse, error)

	// UserAdd adds a user with a password, or fails with rpctypes.ErrUserAlreadyExist.
	UserAdd(ctx context.Context, name, password string) (*AuthUserAddResponse, error)
	// UserAddWithOptions is like UserAdd, but can add a user without a password, who authenticates by certificate.
	UserAddWithOptions(ctx context.Context, name, password string, opt *UserAddOptions) (*AuthUserAddResponse, error)
	// UserDelete deletes a user. Members then reject the user's tokens.
	UserDelete(ctx context.Context, name string) (*AuthUserDeleteResponse, error)
	// UserChangePassword replaces a user's password and invalidates the user's tokens.
	UserChangePassword(ctx context.Context, name, password string) (*AuthUserChangePasswordResponse, error)
	// UserGrantRole grants a role to a user. Any role other than root must exist.
	UserGrantRole(ctx context.Context, user, role string) (*AuthUserGrantRoleResponse, error)
	// UserGet returns the roles of a user.
	UserGet(ctx context.Context, name string) (*AuthUserGetResponse, error)
	// UserList returns the names of all users.
	UserList(ctx context.Context) (*AuthUserListResponse, error)
	// UserRevokeRole revokes a role from a user.
	UserRevokeRole(ctx context.Context, name, role string) (*AuthUserRevokeRoleResponse, error)

	// RoleAdd adds a role without permissions.
	RoleAdd(ctx context.Context, name string) (*AuthRoleAddResponse, error)
	// RoleGrantPermission grants a role a permission on key or, with rangeEnd, on [key, rangeEnd). A rangeEnd of "\x00" means all
	// keys >= key. It replaces an existing permission on exactly this range.
	RoleGrantPermission(ctx context.Context, name, key, rangeEnd string, permType PermissionType) (*AuthRoleGrantPermissionResponse, error)
	// RoleGet returns the permissions of a role.
	RoleGet(ctx context.Context, role string) (*AuthRoleGetResponse, error)
	// RoleList returns the names of all roles.
	RoleList(ctx context.Context) (*AuthRoleListResponse, error)
	// RoleRevokePermission revokes the role's permission on exactly this range, or fails with rpctypes.ErrPermissionNotGranted.
	RoleRevokePermission(ctx context.Context, role, key, rangeEnd string) (*AuthRoleRevokePermissionResponse, error)
	// RoleDelete deletes a role and revokes it from all users.
	RoleDelete(ctx context.Context, role string) (*AuthRoleDeleteResponse, error)
}

type auth struct{ remote pb.AuthClient }

// NewAuth returns the Auth of a client's connection.
func NewAuth(c *Client) Auth { return &auth{pb.NewAuthClient(c.conn)} }

// NewAuthFromAuthClient returns an Auth over a generated client.
func NewAuthFromAuthClient(remote pb.AuthClient, _ *Client) Auth { return &auth{remote} }

// unaryCall makes one RPC and converts its error with ContextError.
func unaryCall[Req, Resp any](ctx context.Context, call func(context.Context, *Req, ...grpc.CallOption) (*Resp, error), req *Req) (*Resp, error) {
	resp, err := call(ctx, req)
	return resp, ContextError(ctx, err)
}

func (a *auth) Authenticate(ctx context.Context, name, password string) (*AuthenticateResponse, error) {
	return unaryCall(ctx, a.remote.Authenticate, &pb.AuthenticateRequest{Name: name, Password: password})
}

func (a *auth) AuthEnable(ctx context.Context) (*AuthEnableResponse, error) {
	return unaryCall(ctx, a.remote.AuthEnable, &pb.AuthEnableRequest{})
}

func (a *auth) AuthDisable(ctx context.Context) (*AuthDisableResponse, error) {
	return unaryCall(ctx, a.remote.AuthDisable, &pb.AuthDisableRequest{})
}

func (a *auth) AuthStatus(ctx context.Context) (*AuthStatusResponse, error) {
	return unaryCall(ctx, a.remote.AuthStatus, &pb.AuthStatusRequest{})
}

func (a *auth) UserAdd(ctx context.Context, name, password string) (*AuthUserAddResponse, error) {
	return a.UserAddWithOptions(ctx, name, password, &UserAddOptions{})
}

func (a *auth) UserAddWithOptions(ctx context.Context, name, password string, opt *UserAddOptions) (*AuthUserAddResponse, error) {
	return unaryCall(ctx, a.remote.UserAdd, &pb.AuthUserAddRequest{Name: name, Password: password, Options: opt})
}

func (a *auth) UserDelete(ctx context.Context, name string) (*AuthUserDeleteResponse, error) {
	return unaryCall(ctx, a.remote.UserDelete, &pb.AuthUserDeleteRequest{Name: name})
}

func (a *auth) UserChangePassword(ctx context.Context, name, password string) (*AuthUserChangePasswordResponse, error) {
	return unaryCall(ctx, a.remote.UserChangePassword, &pb.AuthUserChangePasswordRequest{Name: name, Password: password})
}

func (a *auth) UserGrantRole(ctx context.Context, user, role string) (*AuthUserGrantRoleResponse, error) {
	return unaryCall(ctx, a.remote.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: user, Role: role})
}

func (a *auth) UserGet(ctx context.Context, name string) (*AuthUserGetResponse, error) {
	return unaryCall(ctx, a.remote.UserGet, &pb.AuthUserGetRequest{Name: name})
}

func (a *auth) UserList(ctx context.Context) (*AuthUserListResponse, error) {
	return unaryCall(ctx, a.remote.UserList, &pb.AuthUserListRequest{})
}

func (a *auth) UserRevokeRole(ctx context.Context, name, role string) (*AuthUserRevokeRoleResponse, error) {
	return unaryCall(ctx, a.remote.UserRevokeRole, &pb.AuthUserRevokeRoleRequest{Name: name, Role: role})
}

func (a *auth) RoleAdd(ctx context.Context, name string) (*AuthRoleAddResponse, error) {
	return unaryCall(ctx, a.remote.RoleAdd, &pb.AuthRoleAddRequest{Name: name})
}

func (a *auth) RoleGrantPermission(ctx context.Context, name, key, rangeEnd string, permType PermissionType) (*AuthRoleGrantPermissionResponse, error) {
	perm := &Permission{Key: []byte(key), RangeEnd: []byte(rangeEnd), PermType: permType}
	return unaryCall(ctx, a.remote.RoleGrantPermission, &pb.AuthRoleGrantPermissionRequest{Name: name, Perm: perm})
}

func (a *auth) RoleGet(ctx context.Context, role string) (*AuthRoleGetResponse, error) {
	return unaryCall(ctx, a.remote.RoleGet, &pb.AuthRoleGetRequest{Role: role})
}

func (a *auth) RoleList(ctx context.Context) (*AuthRoleListResponse, error) {
	return unaryCall(ctx, a.remote.RoleList, &pb.AuthRoleListRequest{})
}

func (a *auth) RoleRevokePermission(ctx context.Context, role, key, rangeEnd string) (*AuthRoleRevokePermissionResponse, error) {
	return unaryCall(ctx, a.remote.RoleRevokePermission, &pb.AuthRoleRevokePermissionRequest{Role: role, Key: []byte(key), RangeEnd: []byte(rangeEnd)})
}

func (a *auth) RoleDelete(ctx context.Context, role string) (*AuthRoleDeleteResponse, error) {
	return unaryCall(ctx, a.remote.RoleDelete, &pb.AuthRoleDeleteRequest{Role: role})
}
