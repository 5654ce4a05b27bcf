package parity

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

const (
	// The default cases include every value of every axis.
	defaultSeed, defaultCases = 100, 50
	// runTimeout only detects hangs. A run takes a few seconds.
	runTimeout     = 90 * time.Second
	user, password = "root", "secret"
)

func TestParity(t *testing.T) {
	seed, cases := variable(t, "PARITY_SEED", defaultSeed), variable(t, "PARITY_CASES", defaultCases)
	if only := variable(t, "PARITY_CASE", -1); only >= 0 {
		seed, cases = only, 1
	}
	t.Logf("PARITY_SEED=%d PARITY_CASES=%d", seed, cases)
	covered := coverage{succeeded: map[string]bool{}}
	t.Cleanup(func() { covered.check(t) })
	for number := seed; number < seed+cases; number++ {
		t.Run(strconv.Itoa(number), func(t *testing.T) {
			t.Parallel()
			c := generate(number)
			defer func() { t.Logf("PARITY_CASE=%d: %s%s", number, strings.Join(c.labels, " "), c.times) }() // after the reason for any skip
			err := c.runOn(t, lab.Etcd)
			covered.add(c, err == nil)
			if err != nil {
				t.Skipf("etcd fails: %v", err)
			}
			if err := c.runOn(t, lab.Subject(t)); c.truncatedByHAProxy(t, err) {
				t.Skipf("HAProxy 2 has truncated a response, as it does at random with etcd too: %v", err)
			} else if err != nil {
				t.Errorf("PARITY_CASE=%d: only etcd succeeds: %v", number, err)
			}
		})
	}
}

func variable(t *testing.T, name string, otherwise int) int {
	if os.Getenv(name) == "" {
		return otherwise
	}
	value, err := strconv.Atoi(os.Getenv(name))
	must(t, err)
	return value
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// coverage records etcd's results. A case that etcd fails proves nothing, so a broken client or proxy must not pass unnoticed.
type coverage struct {
	mu            sync.Mutex // guards the rest
	cases, failed int
	succeeded     map[string]bool // by label
}

func (v *coverage) add(c *testCase, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.cases++
	if !ok {
		v.failed++
	}
	for _, label := range c.labels {
		v.succeeded[label] = v.succeeded[label] || ok
	}
}

func (v *coverage) check(t *testing.T) {
	if v.failed > v.cases/4 {
		t.Errorf("etcd failed %d of %d cases", v.failed, v.cases)
	}
	for label, ok := range v.succeeded {
		if !ok {
			t.Errorf("etcd failed every case with %s", label)
		}
	}
}

// run is a case on one server.
type run struct {
	*testCase
	t    *testing.T
	ctx  context.Context
	ca   *certtest.Authority
	leaf certtest.Leaf // of the member, the proxy and the client

	direct  pb.KVClient // bypasses the client and the path, to prepare and verify data
	token   string      // empty without auth
	address string      // where the path begins
	subject client
}

// runOn returns the server's failure. A failure of the fixture ends the test.
func (c *testCase) runOn(t *testing.T, kind lab.Kind) error {
	binary := lab.Binary(t, string(kind))
	ctx, cancel := context.WithTimeout(t.Context(), runTimeout)
	defer cancel()
	r := &run{testCase: c, t: t, ctx: ctx, ca: certtest.New(t, "ca")}
	r.leaf = r.ca.Issue(user)
	m := r.prepareMember()
	m.Kind, m.Binary = kind, binary
	r.address = r.openPath(m.Endpoint)
	defer m.Member.Kill()
	err := launch.Start(ctx, m)
	if err == nil && c.auth {
		err = r.enableAuth(m)
	}
	if err != nil {
		return err
	}
	r.direct = pb.NewKVClient(m.ConnAs(t, lab.Identity{Token: r.token, Certificate: &r.leaf}))
	if r.subject, err = r.connect(); err != nil {
		return err
	}
	start := time.Now()
	if err := operations[c.operation](r); err != nil {
		return err
	}
	c.times += fmt.Sprintf("; %s %.2f s", kind, time.Since(start).Seconds())
	return nil
}

func (r *run) prepareMember() (m *lab.Member) {
	if r.security == "plain" {
		m = lab.PrepareCluster(r.t, 1).Members[0]
	} else {
		m = lab.PrepareSecureCluster(r.t, r.ca, 1).Members[0]
	}
	m.Extra = strings.Fields("--bcrypt-cost=4 " + r.setting + " " + map[string]string{"tls": "--trusted-ca-file=", "mtls": "--client-cert-auth"}[r.security])
	if r.memoryMiB > 0 {
		m.Env = []string{fmt.Sprint("ETCD_MEMORY_BUDGET_BYTES=", r.memoryMiB<<20)} // etcd ignores it
	}
	return m
}

func (r *run) enableAuth(m *lab.Member) error {
	auth := pb.NewAuthClient(m.Conn(r.t))
	if _, err := auth.UserAdd(r.ctx, &pb.AuthUserAddRequest{Name: user, Password: password}); err != nil {
		return err
	}
	if _, err := auth.UserGrantRole(r.ctx, &pb.AuthUserGrantRoleRequest{User: user, Role: "root"}); err != nil {
		return err
	}
	if _, err := auth.AuthEnable(r.ctx, &pb.AuthEnableRequest{}); err != nil {
		return err
	}
	response, err := auth.Authenticate(r.ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	r.token = response.GetToken()
	return err
}
