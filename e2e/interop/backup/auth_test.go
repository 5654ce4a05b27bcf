package backup

import (
	"testing"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/lab"
)

func TestUserChangeCausesFullCopy(t *testing.T) {
	t.Parallel()
	for _, kind := range []lab.Kind{lab.Quoin, lab.Etcd} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			authority := certtest.New(t, "ca")
			c := lab.PrepareSecureCluster(t, authority, 1, append(fastElection, "--client-cert-auth", "--bcrypt-cost=4")...)
			c.Start(t, kind)
			s, ctx := connect(t, c.Members[0]), lab.Context(t)
			ok := func(_ any, err error) { t.Helper(); must(t, err) }
			ok(s.client.RoleAdd(ctx, "root"))
			ok(s.client.UserAdd(ctx, "root", "secret"))
			ok(s.client.UserGrantRole(ctx, "root", "root"))
			ok(s.client.AuthEnable(ctx))

			cert := authority.Issue("no user")
			flags := []string{s.flag(), "--cacert", authority.CA(), "--cert", cert.Cert, "--key", cert.Key, "--user=root"}
			d := newDestination(t, inDirectory).withEnv("QUOIN_BACKUP_PASSWORD=secret")
			d.withEnv("QUOIN_BACKUP_PASSWORD=outdated").fails("authentication failed", append([]string{"run"}, flags...)...)
			tool := d.run(flags...)
			d.awaitVerified(1)
			tool.awaitStored(s.put(5, 100))
			d.expectCopies(1)
			ok(s.client.UserAdd(ctx, "alice", "hers"))
			d.awaitVerified(2)
			s.Kill(t) // invalidates the tool's token
			s.Start(t, kind)
			want := tool.awaitStored(s.put(5, 100))
			tool.stop()
			d.withEnv("QUOIN_BACKUP_PASSWORD=hers").expectNoCopy("permission denied", append(append([]string{"once"}, flags...), "--user=alice")...)

			s.Kill(t)
			d.restore(c, "--bump-revision=0")
			c.Start(t, kind)
			s.expect(want)
			ok(s.client.Authenticate(ctx, "alice", "hers"))
		})
	}
}
