package workload

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/sleep"
)

const (
	rootName     = "root"
	authPrefix   = "auth/"
	sharedPrefix = authPrefix + "shared/"
	// sharedRole is the role that root grants to users and revokes.
	sharedRole = "role-shared"
	// passwordUser is the user whose password changes.
	passwordUser = "wanderer"
	// setupTries is the maximum number of attempts at each setup step.
	setupTries = 20
	setupPause = 100 * time.Millisecond
)

// Names, key prefixes and passwords of the users in the auth workload.
func userName(i int) string         { return fmt.Sprintf("user-%d", i) }
func roleName(i int) string         { return fmt.Sprintf("role-%d", i) }
func userPrefix(i int) string       { return fmt.Sprintf("%sspace-%d/", authPrefix, i) }
func passwordOf(name string) string { return name + "-secret" }

// SetupAuth creates the users and roles of the auth workload, creates root with opts.Password, and enables authentication. It records all
// of this as the calls of one client. Existing users and roles are not an error.
//
// Each user may read and write under its own prefix, and read under the next user's prefix.
func SetupAuth(ctx context.Context, opts Options, k Auth) error {
	opts.WithoutLog, opts.Patient, opts.User = true, true, ""
	w := newWorkload(ctx, opts)
	defer w.Stop()
	for _, t := range opts.Targets {
		w.AddTarget(t)
	}
	c := w.client(seedOf(opts.Seed, "setup of auth", 0))
	defer c.disconnect()
	status, err := retryCall(c, pb.AuthClient.AuthStatus, &pb.AuthStatusRequest{})
	if err != nil {
		return fmt.Errorf("workload: check whether authentication is enabled: %w", err)
	}
	if status.Enabled {
		c.user, c.password = rootName, opts.Password
	}
	s := &setup{c: c}
	s.createAll(opts.Password, k.users())
	if s.err == nil && !status.Enabled {
		_, s.err = retryCall(c, pb.AuthClient.AuthEnable, &pb.AuthEnableRequest{})
	}
	if s.err != nil {
		return fmt.Errorf("workload: set up users and roles: %w", s.err)
	}
	return nil
}

// setup makes a sequence of calls, and stops at the first error.
type setup struct {
	c   *client
	err error
}

func (s *setup) createAll(rootPassword string, users int) {
	s.user(rootName, rootPassword, rootName)
	s.role(sharedRole)
	s.permit(sharedRole, authpb.Permission_READWRITE, sharedPrefix)
	for i := range users {
		s.user(userName(i), passwordOf(userName(i)), roleName(i))
		s.permit(roleName(i), authpb.Permission_READWRITE, userPrefix(i))
		s.permit(roleName(i), authpb.Permission_READ, userPrefix((i+1)%users))
	}
	s.user(passwordUser, passwordOf(passwordUser), sharedRole)
}

// user creates a role and a user who has it.
func (s *setup) user(name, password, role string) {
	s.role(role)
	setupCall(s, pb.AuthClient.UserAdd, &pb.AuthUserAddRequest{Name: name, Password: password, Options: &authpb.UserAddOptions{}})
	setupCall(s, pb.AuthClient.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: name, Role: role})
}

func (s *setup) role(name string) {
	setupCall(s, pb.AuthClient.RoleAdd, &pb.AuthRoleAddRequest{Name: name})
}

func (s *setup) permit(role string, permType authpb.Permission_Type, prefix string) {
	setupCall(s, pb.AuthClient.RoleGrantPermission, grantPermissionRequest(role, permType, prefix))
}

func grantPermissionRequest(role string, permType authpb.Permission_Type, prefix string) *pb.AuthRoleGrantPermissionRequest {
	return &pb.AuthRoleGrantPermissionRequest{
		Name: role, Perm: &authpb.Permission{PermType: permType, Key: []byte(prefix), RangeEnd: prefixEnd(prefix)},
	}
}

// setupCall makes a call unless an earlier one has failed.
func setupCall[Q, A proto.Message](s *setup, method func(pb.AuthClient, context.Context, Q, ...grpc.CallOption) (A, error), request Q) {
	if s.err == nil {
		_, s.err = retryCall(s.c, method, request)
	}
}

// retryCall makes a call and retries it after an error. It treats a user or role that already exists as success.
func retryCall[Q, A proto.Message](c *client, method func(pb.AuthClient, context.Context, Q, ...grpc.CallOption) (A, error), request Q) (resp A, err error) {
	for range setupTries {
		resp, err = call(c, (*client).auth, method, request)
		if err == nil || matchesError(err, rpctypes.ErrGRPCUserAlreadyExist) || matchesError(err, rpctypes.ErrGRPCRoleAlreadyExist) {
			return resp, nil
		}
		if sleep.For(c.calls, setupPause) != nil {
			break
		}
	}
	return resp, err
}
