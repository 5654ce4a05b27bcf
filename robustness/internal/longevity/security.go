package longevity

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/tlsfiles/certtest"

	"quoin.dev/quoin/internal/launch"
)

const root, memberCertificate = "root", "member"

// user is the identity of the clients. Its name is also its password, its role and the common name of its certificate.
type user struct {
	name string
	tls  *tls.Config
}

// forAYear keeps certificates from raising the alert on their expiry.
func forAYear() certtest.Option {
	return certtest.Valid(time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0))
}

// createCertificates returns the members' TLS flags.
func (r *run) createCertificates() (flags []string, err error) {
	dir := filepath.Join(DataDir(r.Dir), "tls")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	err = certtest.Try(func() {
		r.ca = certtest.New(certtest.InDir(dir), "longevity", forAYear())
		r.rootLeaf = r.ca.Issue(root, forAYear())
		r.rootTLS = r.ca.ClientConfig(r.rootLeaf)
		leaf := r.ca.Issue(memberCertificate, forAYear())
		flags = append(launch.TLSFlags("", leaf.Cert, leaf.Key, r.ca.CA()), launch.TLSFlags("peer-", leaf.Cert, leaf.Key, r.ca.CA())...)
	})
	return flags, err
}

// rotateCertificate replaces the members' certificate and key, and waits until the permanent member presents them.
func (r *run) rotateCertificate(ctx context.Context) error {
	var leaf certtest.Leaf
	if err := certtest.Try(func() { leaf = r.ca.Issue(memberCertificate, forAYear()) }); err != nil {
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		conn, err := (&tls.Dialer{Config: r.rootTLS}).DialContext(ctx, "tcp", r.member(permanent).Endpoint())
		if err != nil {
			return err
		}
		defer conn.Close()
		if !conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Equal(leaf.Certificate) {
			return errors.New("the permanent member presents an old certificate")
		}
		r.count(&r.totals.Rotations)
		return nil
	})
}

func (c *client) addUser(ctx context.Context, name string) error {
	return cmp.Or(
		change(ctx, c.RoleAdd, &pb.AuthRoleAddRequest{Name: name}, rpctypes.ErrGRPCRoleAlreadyExist),
		change(ctx, c.UserAdd, &pb.AuthUserAddRequest{Name: name, Password: name}, rpctypes.ErrGRPCUserAlreadyExist),
		change(ctx, c.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: name, Role: name}, nil))
}

// deleteUser deletes a user and its role, and verifies that it cannot log in.
func (c *client) deleteUser(ctx context.Context, name string) error {
	err := cmp.Or(
		change(ctx, c.UserDelete, &pb.AuthUserDeleteRequest{Name: name}, rpctypes.ErrGRPCUserNotFound),
		change(ctx, c.RoleDelete, &pb.AuthRoleDeleteRequest{Role: name}, rpctypes.ErrGRPCRoleNotFound))
	if err != nil {
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		_, err := c.Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: name})
		if is(err, rpctypes.ErrGRPCAuthFailed) {
			return nil
		}
		return cmp.Or(err, wrong("the deleted user %s can log in", name))
	})
}

func (r *run) enableAuth(ctx context.Context) error {
	m := r.member(permanent)
	return cmp.Or(m.addUser(ctx, root), change(ctx, m.AuthEnable, &pb.AuthEnableRequest{}, nil))
}

// changeUser moves the clients to a new user, and deletes the previous one while it still has connections.
func (r *run) changeUser(ctx context.Context) error {
	m, next := r.member(permanent), &user{name: fmt.Sprint("user-", r.round)}
	var leaf certtest.Leaf
	err := certtest.Try(func() {
		leaf = r.ca.Issue(next.name, forAYear())
		next.tls = r.ca.ClientConfig(leaf)
	})
	permission := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte(dataPrefix), RangeEnd: endOf(dataPrefix)}
	err = cmp.Or(err, os.Remove(leaf.Cert), os.Remove(leaf.Key), m.addUser(ctx, next.name),
		change(ctx, m.RoleGrantPermission, &pb.AuthRoleGrantPermissionRequest{Name: next.name, Perm: permission}, nil))
	if err != nil {
		return err
	}
	r.count(&r.totals.Users)
	if previous := r.user.Swap(next); previous != nil {
		return m.deleteUser(ctx, previous.name)
	}
	return nil
}
