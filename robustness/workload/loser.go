package workload

import (
	"fmt"
	"sync"
	"time"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
)

// revokedClient is a client that uses a user's permission while root revokes it, and immediately afterward. The user's other clients run
// independently, and would rarely reach a member that has not yet applied the revocation.
type revokedClient struct{ *client }

// revokedTimeout is short, because root waits for the call.
const revokedTimeout = time.Second

// raceWindow is about the time that a cluster takes to commit a request.
const raceWindow = 4 * time.Millisecond

// newRevokedClients returns one client for each user.
func newRevokedClients(c *client, users int) (all []revokedClient) {
	for i := range users {
		l := revokedClient{c.w.client(seedOf(c.seed, "loser", i))}
		l.user, l.password, l.timeout = userName(i), passwordOf(userName(i)), revokedTimeout
		all = append(all, l)
	}
	return all
}

// prepare connects to a member other than exclude, if there is one, and logs in.
func (l revokedClient) prepare(exclude string) {
	l.advance()
	if l.target.Name == "" || l.target.Name == exclude {
		l.disconnect()
		l.target, l.token = l.w.otherTarget(l.random, exclude), ""
	}
	_ = l.login() // on failure, write logs in again
}

// write attempts to write a key under prefix.
func (l revokedClient) write(prefix string) {
	key := fmt.Sprint(prefix, "k", l.random.IntN(authKeys))
	_, _ = l.put(putRequest(key, l.value()))
}

// grantAndRevoke grants access to a user and revokes it. The user attempts one write that may be admitted before the revocation but
// logged after it, and another as soon as the revocation succeeds.
func (a *admin) grantAndRevoke(user int, prefix string, grant, revoke func() error) {
	l := a.revoked[user]
	l.prepare(a.target.Name)
	_ = grant() // the user may already have access
	var racing sync.WaitGroup
	racing.Go(func() {
		if l.pause(l.between(0, raceWindow)) {
			l.write(prefix)
		}
	})
	err := revoke()
	racing.Wait()
	if err == nil {
		l.write(prefix)
	}
}

func (a *admin) grantRole(user int) error {
	_, err := call(a.client, (*client).auth, pb.AuthClient.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: userName(user), Role: sharedRole})
	return err
}

func (a *admin) revokeRole(user int) error {
	_, err := call(a.client, (*client).auth, pb.AuthClient.UserRevokeRole, &pb.AuthUserRevokeRoleRequest{Name: userName(user), Role: sharedRole})
	return err
}

func (a *admin) grantPermission(user int, permType authpb.Permission_Type, prefix string) error {
	_, err := call(a.client, (*client).auth, pb.AuthClient.RoleGrantPermission, grantPermissionRequest(roleName(user), permType, prefix))
	return err
}

func (a *admin) revokePermission(user int, prefix string) error {
	_, err := call(a.client, (*client).auth, pb.AuthClient.RoleRevokePermission, &pb.AuthRoleRevokePermissionRequest{
		Role: roleName(user), Key: []byte(prefix), RangeEnd: prefixEnd(prefix),
	})
	return err
}
