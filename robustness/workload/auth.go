package workload

import (
	"fmt"

	pb "quoin.dev/api/etcdserverpb"
)

// Auth is a workload in which users read and write both permitted and forbidden keys, while root changes their permissions. It requires a
// prior call to SetupAuth, and Options.User must be root.
type Auth struct {
	// Users is the number of users, each with one client (default 5). Rate is the calls per second of each user (default 20). AdminRate is
	// the changes per second that root makes (default 3).
	Users           int
	Rate, AdminRate float64
}

// Name returns "auth".
func (Auth) Name() string { return "auth" }

func (k Auth) users() int { return max(2, or(k.Users, 5)) }

// authKeys is the number of keys under each prefix.
const authKeys = 3

func (k Auth) clientFuncs() []clientFunc {
	all := paced(k.users(), or(k.Rate, 20), func(c *client, i int) {
		u := &authUser{client: c, i: i, users: k.users()}
		u.user, u.password = userName(i), passwordOf(userName(i))
		for c.next() {
			u.step()
		}
	})
	return append(all, paced(1, or(k.AdminRate, 3), func(c *client, _ int) {
		a := &admin{client: c, users: k.users(), knownPassword: passwordOf(passwordUser), revoked: newRevokedClients(c, k.users())}
		for _, l := range a.revoked {
			defer l.disconnect()
		}
		for c.next() {
			a.step()
		}
	})...)
}

// authUser is the client of one user.
type authUser struct {
	*client
	i, users int
}

// randomPrefix picks a prefix to access: most often the user's own, otherwise the next user's, the shared one, or that of any user.
func (u *authUser) randomPrefix() string {
	switch n := u.random.IntN(10); {
	case n < 4:
		return userPrefix(u.i)
	case n < 6:
		return userPrefix((u.i + 1) % u.users)
	case n < 9:
		return sharedPrefix
	default:
		return userPrefix(u.random.IntN(u.users))
	}
}

func (u *authUser) key() string { return fmt.Sprint(u.randomPrefix(), "k", u.random.IntN(authKeys)) }

func (u *authUser) step() {
	switch n := u.random.IntN(16); {
	case n < 5:
		r := putRequest(u.key(), u.value())
		r.PrevKv = u.chance(3)
		_, _ = u.put(r)
	case n < 9:
		r := getRequest(u.key())
		r.Serializable = u.chance(4)
		_, _ = u.read(r)
	case n < 11:
		_, _ = u.read(prefixRequest(u.randomPrefix()))
	case n < 12:
		_, _ = u.read(prefixRequest(authPrefix)) // only root may read this whole range
	case n < 13:
		_, _ = u.remove(&pb.DeleteRangeRequest{Key: []byte(u.key()), PrevKv: u.chance(2)})
	default:
		// Permissions are also checked in the branch that is not taken, and in nested transactions.
		r := guarded(u.key(), compareVersion(u.key(), u.random.Int64N(2)), putOp(putRequest(u.key(), u.value())))
		if u.chance(2) {
			r = &pb.TxnRequest{Success: []*pb.RequestOp{txnOp(r)}}
		}
		_, _ = u.txn(r)
	}
}
