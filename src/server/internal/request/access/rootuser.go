package access

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/input"

	"quoin.dev/pkg/sleep"
	"quoin.dev/storage/state/auth"
)

// This file implements --root-password-file: it creates the root user, sets its password, and enables authentication.
//
// Every member applies the file when it starts and when the file changes, and at no other time. So a member whose copy is not updated
// yet never undoes a new password.

const (
	// interval is how often the file is read, and a failed attempt is repeated.
	interval = time.Second
	// quietFailures is how many attempts may fail without a warning. Members that start together get in each other's way.
	quietFailures = 5
	// maxPasswordBytes is bcrypt's limit.
	maxPasswordBytes = 72
)

// ReadRootPassword returns the password in a file.
func ReadRootPassword(path string) (string, error) {
	// The check at startup would consume a pipe's content, and leave nothing to apply.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is not a regular file; save the password in one, since it is read repeatedly", path)
	}
	password, err := input.ReadPassword(path)
	if len(password) > maxPasswordBytes {
		return "", fmt.Errorf("the password in %s is longer than %d bytes", path, maxPasswordBytes)
	}
	return password, err
}

// RootKeeper applies a password file.
type RootKeeper struct {
	Path    string
	Timeout time.Duration // of one attempt
	Guard   *Guard
	Logger  *zap.Logger
}

// Run applies the file until ctx ends.
func (k RootKeeper) Run(ctx context.Context) {
	var applied string
	for failures := 0; ; {
		password, err := ReadRootPassword(k.Path)
		if err == nil && password != applied {
			if err = k.apply(ctx, password); err == nil && input.IsPadded(password) {
				k.Logger.Warn("quotes or spaces around a credential are treated as part of it",
					zap.String("setting", "root-password-file"))
			}
		}
		if err == nil {
			applied, failures = password, 0
		} else if failures++; failures == quietFailures && ctx.Err() == nil {
			k.Logger.Warn("failed to apply --root-password-file; retrying", zap.Error(err))
		}
		if sleep.For(ctx, interval) != nil {
			return
		}
	}
}

// apply takes the steps that are missing. Another member may take them at the same time, so each one may fail.
func (k RootKeeper) apply(ctx context.Context, password string) error {
	ctx, cancel := context.WithTimeout(ctx, k.Timeout)
	defer cancel()
	g := k.Guard
	if err := g.Reads.Wait(ctx); err != nil {
		return err
	}
	v := g.Users.View()
	if v.Enabled() {
		return k.update(ctx, v, password)
	}
	propose := func(r *pb.InternalRaftRequest) error {
		_, err := g.ProposeFor(ctx, auth.Identity{}, r)
		return err
	}
	if v.Passwordless(auth.Root) { // It cannot get a password, so enabling authentication could lock the operator out.
		if err := propose(&pb.InternalRaftRequest{AuthUserDelete: &pb.AuthUserDeleteRequest{Name: auth.Root}}); err != nil {
			return err
		}
		v = g.Users.View()
	}
	roles, err := v.RolesOf(auth.Root)
	if err != nil {
		err = g.AddUser(ctx, auth.Identity{}, &pb.AuthUserAddRequest{Name: auth.Root, Password: password})
	} else {
		err = g.ChangePassword(ctx, auth.Identity{}, &pb.AuthUserChangePasswordRequest{Name: auth.Root, Password: password})
	}
	if err == nil && !slices.Contains(v.Roles(), auth.Root) {
		err = propose(&pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: auth.Root}})
	}
	if err == nil && !slices.Contains(roles, auth.Root) {
		err = propose(&pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}})
	}
	if err == nil {
		err = propose(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
	}
	if err == nil {
		k.Logger.Info("enabled authentication with --root-password-file")
	}
	return err
}

// update changes the password only if it differs, because a change revokes root's tokens.
func (k RootKeeper) update(ctx context.Context, v *auth.View, password string) error {
	hash, err := v.Password(auth.Root)
	if errors.Is(err, auth.ErrNoPasswordUser) {
		return fmt.Errorf("root was created without a password, and cannot get one: %w", err)
	}
	if err == nil {
		err = k.Guard.Passwords.Check(ctx, hash, password)
	}
	if !errors.Is(err, auth.ErrAuthFailed) {
		return err
	}
	if err := k.Guard.ChangePassword(ctx, k.Guard.Root(), &pb.AuthUserChangePasswordRequest{Name: auth.Root, Password: password}); err != nil {
		return err
	}
	k.Logger.Info("changed root's password to that in --root-password-file")
	return nil
}
