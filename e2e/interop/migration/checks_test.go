package migration

import (
	"maps"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/quoin/e2e/interop/lab"
)

var asRoot = lab.Identity{User: "root", Password: "secret"}

// lacksPermissionChecks reports whether a release cannot share a cluster with quoin while authentication is enabled.
func lacksPermissionChecks(old lab.Kind) bool { return old == lab.Etcd34 || old == lab.Etcd35Oldest }

func nestedPut(key string) clientv3.Op {
	return clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(key, "")}, nil)
}

// startWithUser returns a cluster with authentication, and a user who may write only below appPrefix.
func startWithUser(t *testing.T, old lab.Kind, members int, flags ...string) (*lab.Cluster, lab.Identity) {
	c := startOld(t, old, members, flags...)
	enableAuth(t, c.Members[0])
	c.Speak(asRoot)
	var users accounts
	users.add(t, c.Members[0])
	for _, m := range c.Members {
		allKeys(t, m) // It has applied all that now.
	}
	return c, lab.Identity{User: users[0].user, Password: users[0].password}
}

// TestWriteThatOnlyEtcdAllowedIsKept kills etcd while only the WALs have the write.
func TestWriteThatOnlyEtcdAllowedIsKept(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		if !lacksPermissionChecks(old) {
			return
		}
		for name, members := range map[string]int{"one member": 1, "three members": 3} {
			t.Run(name, func(t *testing.T) {
				c, user := startWithUser(t, old, members, "--backend-batch-interval=1h", "--experimental-corrupt-check-time=1h")
				ok(t)(lab.ClientAs(t, user, c.Members[0]).Txn(lab.Context(t)).Then(nestedPut("forbidden")).Commit())
				want := allKeys(t, c.Members[0])
				for _, m := range c.Members {
					m.Kill(t)
				}
				startAll(t, c, lab.Quoin)
				for _, m := range c.Members {
					expectKeys(t, m, want)
				}
				if _, err := lab.ClientAs(t, user, c.Members[0]).Txn(lab.Context(t)).Then(nestedPut("forbidden")).Commit(); err == nil {
					t.Error("quoin accepted a forbidden put in a nested transaction")
				}
			})
		}
	}, lab.Etcd34)
}

// TestWriteThatEtcdDeniedStaysDenied covers the two ways in which quoin can know: from a clean stop, and from an etcd peer.
func TestWriteThatEtcdDeniedStaysDenied(t *testing.T) {
	t.Parallel()
	for _, r := range routes {
		if r.name != "one-stopped" && r.name != "rolling-killed" {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			c, user := startWithUser(t, lab.Etcd35, r.voters)
			if _, err := lab.ClientAs(t, user, c.Members[0]).Txn(lab.Context(t)).Then(nestedPut("forbidden")).Commit(); err == nil {
				t.Fatal("etcd accepted a forbidden put in a nested transaction")
			}
			want := allKeys(t, c.Members[0])
			for _, m := range c.Members {
				r.stop(m, t)
				m.Start(t, lab.Quoin)
				expectKeys(t, m, want)
			}
		})
	}
}

func TestAuthenticationNeedsPatchedPeers(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		c, user := startWithUser(t, old, 3)
		etcd, m := c.Members[0], c.Members[1]
		rehearsal := run(t, "quoinctl", "--endpoints="+etcd.ClientURL, "--user=root:secret", "--command-timeout=1m", "migrate", "rehearse")
		if strings.Contains(rehearsal, "with all members stopped") != lacksPermissionChecks(old) {
			t.Errorf("the rehearsal plans the wrong method:\n%s", rehearsal)
		}
		m.Stop(t)
		if checked := lab.Run(t, "quoin", "", "--check-config", "--data-dir="+m.Dir); !strings.Contains(checked.Stdout, "lacks permission checks") {
			t.Errorf("--check-config does not warn: %+v", checked)
		}
		if !lacksPermissionChecks(old) {
			m.Start(t, lab.Quoin)
			if _, err := lab.ClientAs(t, user, etcd).Txn(lab.Context(t)).Then(nestedPut("forbidden")).Commit(); err == nil {
				t.Error("etcd accepted a forbidden put in a nested transaction")
			}
			expectHealthy(t, c.Members...)
			return
		}
		before := checksums(t, m.Dir)
		m.Refuses(t, lab.Quoin)
		if !strings.Contains(m.Tail(), "stop all etcd members") || !maps.Equal(before, checksums(t, m.Dir)) {
			t.Errorf("the refusal has no advice, or has changed the directory:\n%s", m.Tail())
		}
		m.Start(t, old)
		expectHealthy(t, c.Members...)
	}, lab.Etcd34, lab.Etcd35)
}

func TestAuthenticationEnabledDuringAMigration(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		if !lacksPermissionChecks(old) {
			return
		}
		c, ctx := startOld(t, old, 3), lab.Context(t)
		etcd, quoin := c.Members[0], c.Members[1]
		quoin.Stop(t)
		quoin.Start(t, lab.Quoin)
		lead(t, etcd, c.Members)
		if _, err := lab.Client(t, quoin).AuthEnable(ctx); err == nil || !strings.Contains(err.Error(), "stop all etcd members") {
			t.Errorf("enabling authentication through quoin returned %v", err)
		}
		enableAuth(t, etcd)
		c.Speak(asRoot)
		quoin.AwaitLog(t, "ignoring a peer that lacks permission checks")
		put(t, etcd, "while quoin is cut off")
		want := allKeys(t, etcd)
		for _, m := range c.Members {
			m.Stop(t)
		}
		startAll(t, c, lab.Quoin)
		expectKeys(t, quoin, want)
	}, lab.Etcd34)
}

// TestDisputedRequests sends requests that early patch releases accept even without authentication. The members must not diverge.
func TestDisputedRequests(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		c, ctx := startOld(t, old, 3), lab.Context(t)
		etcd, quoin := c.Members[0], c.Members[1]
		quoin.Stop(t)
		quoin.Start(t, lab.Quoin)
		viaEtcd, viaQuoin := lab.Client(t, etcd), lab.Client(t, quoin)
		expectOnlyLaxEtcd := func(what string, send func(*clientv3.Client) error) {
			t.Helper()
			if send(viaQuoin) == nil {
				t.Errorf("quoin accepted %s", what)
			}
			if err := send(viaEtcd); (err == nil) != (old != lab.Etcd35) {
				t.Errorf("%s through %s returned %v", what, old, err)
			}
			expectKeys(t, quoin, allKeys(t, etcd))
		}
		if _, err := viaQuoin.Txn(ctx).Then(clientv3.OpPut("k", ""), clientv3.OpGet("k", clientv3.WithRev(1<<40))).Commit(); err == nil {
			t.Error("quoin accepted a read at a future revision")
		}
		ok(t)(viaQuoin.RoleAdd(ctx, appRole))
		expectOnlyLaxEtcd("a permission on an empty range", func(c *clientv3.Client) error {
			_, err := c.RoleGrantPermission(ctx, appRole, "b", "a", clientv3.PermissionType(clientv3.PermRead))
			return err
		})
		role, err := viaQuoin.RoleGet(ctx, appRole)
		if must(t, err); (len(role.Perm) == 1) != (old != lab.Etcd35) {
			t.Errorf("on quoin, the role has the permissions %v", role.Perm)
		}

		alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: idOf(t, etcd), Alarm: pb.AlarmType_NOSPACE}
		ok(t)(pb.NewMaintenanceClient(etcd.Conn(t)).Alarm(ctx, alarm))
		allKeys(t, quoin) // It has applied the alarm now.
		expectOnlyLaxEtcd("a nested put during NOSPACE", func(c *clientv3.Client) error {
			_, err := c.Txn(ctx).Then(nestedPut("nested")).Commit()
			return err
		})
		alarm.Action = pb.AlarmRequest_DEACTIVATE
		ok(t)(pb.NewMaintenanceClient(etcd.Conn(t)).Alarm(ctx, alarm))
		expectHealthy(t, c.Members...)
	}, lab.Etcd34)
}
