package migration

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

//go:embed testdata/patroni.yml
var patroniConfig string

// patroniTTL is the shortest TTL of the leader lock that Patroni supports.
const patroniTTL = 20 * time.Second

// TestPatroniKeepsItsLeader runs a primary and a replica of PostgreSQL through a migration from 3.4 and back. Patroni has a password,
// so all members switch at once. It has the setting that the rehearsal advises, and is restarted after each leg.
func TestPatroniKeepsItsLeader(t *testing.T) {
	if !fullMatrix {
		t.Skip("runs with INTEROP_MIGRATION=all")
	}
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if _, err := exec.LookPath("patroni"); err != nil || len(servers) == 0 {
		t.Skip("needs the packages patroni, python3-etcd and postgresql")
	}
	t.Parallel()
	lab.Binary(t, string(lab.Quoin))
	// With this check, etcd members that start together wait 7 s for each peer's hash, which is longer than Patroni waits.
	c := startOld(t, lab.Etcd34, 3, "--experimental-initial-corrupt-check=false")
	enableAuth(t, c.Members[0])
	c.Speak(lab.Identity{User: "root", Password: "secret"})
	root, ctx := lab.Client(t, c.Members[0]), lab.Context(t)
	ok(t)(root.UserAdd(ctx, "patroni", "secret"))
	ok(t)(root.UserGrantRole(ctx, "patroni", appRole))
	ok(t)(root.RoleGrantPermission(ctx, appRole, "/service/", "/service0", clientv3.PermissionType(clientv3.PermReadWrite)))
	rehearsal := run(t, "quoinctl", "--endpoints="+c.Members[0].ClientURL, "--user=root:secret", "--command-timeout=1m", "migrate", "rehearse")
	if !strings.Contains(rehearsal, "use_proxies") {
		t.Fatalf("the rehearsal has no remedy for Patroni:\n%s", rehearsal)
	}
	primary := startPatroni(t, "pg1", filepath.Dir(servers[0]), c)
	primary.awaitLog(t, "the leader with the lock")
	replica := startPatroni(t, "pg2", filepath.Dir(servers[0]), c)
	replica.awaitLog(t, "a secondary, and following a leader")
	ok(t)(primary.query(t, "create table swaps (member text)"))

	// A lost lock changes the key's creation revision, and a demotion restarts PostgreSQL.
	leadership := func() string {
		started, err := primary.query(t, "select pg_postmaster_start_time(), pg_is_in_recovery()")
		must(t, err)
		for _, kv := range allKeys(t, c.Members[0]).Kvs {
			if string(kv.Key) == "/service/migration/leader" {
				return fmt.Sprintf("%s since revision %d with lease %x, PostgreSQL %s", kv.Value, kv.CreateRevision, kv.Lease, started)
			}
		}
		t.Fatal("nobody holds the leader lock")
		return ""
	}
	want := leadership()
	// While etcd 3.4 stops, it fails renewals with an error that demotes the primary. So each stop directly follows a renewal.
	primary.awaitLog(t, "the leader with the lock")
	for _, kind := range []lab.Kind{lab.Quoin, lab.Etcd34} {
		for _, m := range c.Members {
			m.Kill(t)
		}
		startAll(t, c, kind)
		primary.awaitLog(t, "the leader with the lock")
		ok(t)(primary.query(t, "insert into swaps values ('"+string(kind)+"')"))
		time.Sleep(patroniTTL * 3 / 2) // The lock survives this only if it is renewed.
		if got := leadership(); got != want {
			t.Fatalf("on %s the leader is %s, want %s", kind, got, want)
		}
		must(t, replica.Stop())
		must(t, replica.Launch(t.Context()))
		replica.awaitLog(t, "a secondary, and following a leader")
	}
	testkit.WaitNoError(t, "the replica catches up", func() error {
		if got, err := replica.query(t, "select count(*), pg_is_in_recovery() from swaps"); got != "2|t" {
			return fmt.Errorf("the replica returned %q and error %v, want 2 rows in recovery", got, err)
		}
		return nil
	})
}

// patroni is one Patroni process and its PostgreSQL.
type patroni struct {
	*launch.Member
	bin, address string // of PostgreSQL
}

func startPatroni(t *testing.T, name, bin string, c *lab.Cluster) patroni {
	dir, err := os.MkdirTemp("", "patroni") // Another user cannot enter t.TempDir.
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	config := filepath.Join(dir, "patroni.yml")
	p := patroni{&launch.Member{Name: name, Binary: "patroni", Command: []string{config}, LogFile: filepath.Join(dir, "log")}, bin, lab.FreeAddress(t)}
	p.Child.WorkDir, p.Env = dir, []string{"HOME=" + dir}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root.
		nobody, err := user.Lookup("nobody")
		must(t, err)
		id, err := strconv.Atoi(nobody.Uid)
		must(t, err)
		must(t, os.Chown(dir, id, id))
		p.Child.Attr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}}
	}
	values := map[string]string{
		"name": name, "dir": dir, "bin": bin, "postgres": p.address, "api": lab.FreeAddress(t),
		"etcd": strings.ReplaceAll(strings.Join(launch.ClientURLs(c.Members), ","), "http://", ""), "ttl": fmt.Sprint(patroniTTL.Seconds()),
	}
	must(t, os.WriteFile(config, []byte(os.Expand(patroniConfig, func(key string) string { return values[key] })), 0o644))
	must(t, p.Launch(t.Context()))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, p.Log())
		}
		must(t, p.Stop())
	})
	return p
}

// awaitLog waits until Patroni logs a text once more.
func (p patroni) awaitLog(t *testing.T, text string) {
	t.Helper()
	before := strings.Count(p.Log(), text)
	testkit.WaitFor(t, fmt.Sprintf("%s logs %q", p.Name, text), func() bool {
		return strings.Count(p.Log(), text) != before
	})
}

func (p patroni) query(t *testing.T, sql string) (string, error) {
	out, err := exec.CommandContext(lab.Context(t), filepath.Join(p.bin, "psql"), "-XAtc", sql, "postgres://postgres@"+p.address).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", sql, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
