package migration

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	appRole   = "app"
	appPrefix = "app/"
	leaseTTL  = 3600
)

func enableAuth(t *testing.T, m *lab.Member) {
	c, ctx := lab.Client(t, m), lab.Context(t)
	defer c.Close()
	ok(t)(c.UserAdd(ctx, "root", "secret"))
	ok(t)(c.UserGrantRole(ctx, "root", "root"))
	ok(t)(c.RoleAdd(ctx, appRole))
	ok(t)(c.RoleGrantPermission(ctx, appRole, appPrefix, clientv3.GetPrefixRangeEnd(appPrefix), clientv3.PermissionType(clientv3.PermReadWrite)))
	ok(t)(c.AuthEnable(ctx))
}

// account is a user with a leased key.
type account struct {
	user, password string
	lease          clientv3.LeaseID
}

type accounts []account

// add creates an account through m, and changes the password of the previous one. The passwords come last, so that a member that is
// killed next has them only in its WAL.
func (a *accounts) add(t *testing.T, m *lab.Member) {
	c, ctx := lab.Client(t, m), lab.Context(t)
	defer c.Close()
	lease := lab.Succeeding(t, func() (*clientv3.LeaseGrantResponse, error) { return c.Grant(ctx, leaseTTL) })
	added := account{fmt.Sprint("user", len(*a)), "first", lease.ID}
	ok(t)(c.Put(ctx, appPrefix+added.user, "", clientv3.WithLease(added.lease)))
	ok(t)(c.UserAdd(ctx, added.user, added.password))
	ok(t)(c.UserGrantRole(ctx, added.user, appRole))
	if len(*a) > 0 {
		previous := &(*a)[len(*a)-1]
		previous.password = "second"
		ok(t)(c.UserChangePassword(ctx, previous.user, previous.password))
	}
	*a = append(*a, added)
}

// verify checks each account's password, permissions and lease on m.
func (a accounts) verify(t *testing.T, m *lab.Member) {
	allKeys(t, m) // It has applied every change now.
	root, ctx := m.Conn(t), lab.Context(t)
	for _, one := range a {
		testkit.WaitNoError(t, "the account has its permissions", func() error {
			who := fmt.Sprintf("%s on %s (%s)", one.user, m.Name, m.Kind)
			login, err := pb.NewAuthClient(root).Authenticate(ctx, &pb.AuthenticateRequest{Name: one.user, Password: one.password})
			if err != nil {
				return fmt.Errorf("login of %s: %w", who, err)
			}
			conn := m.ConnAs(t, lab.Identity{Token: login.Token, Certificate: m.As.Certificate})
			defer conn.Close()
			kv, key := pb.NewKVClient(conn), appPrefix+one.user
			if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), IgnoreLease: true}); err != nil {
				return fmt.Errorf("put by %s: %w", who, err)
			}
			if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("forbidden")}); !strings.Contains(fmt.Sprint(err), "permission denied") {
				return fmt.Errorf("a forbidden put by %s returned %v", who, err)
			}
			lease, err := pb.NewLeaseClient(root).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: int64(one.lease), Keys: true})
			if err != nil || lease.GrantedTTL != leaseTTL || len(lease.Keys) != 1 || string(lease.Keys[0]) != key {
				return fmt.Errorf("the lease of %s is %v, error %v", who, lease, err)
			}
			return nil
		})
	}
}
