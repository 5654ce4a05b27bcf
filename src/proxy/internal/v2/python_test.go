package v2_test

import (
	"context"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	v2 "quoin.dev/proxy/internal/v2"
)

// python returns the output of a program that needs a package of Python.
func python(t *testing.T, needs string, args ...string) string {
	t.Helper()
	interpreter := ""
	for _, name := range []string{"python3", "/usr/bin/python3"} { // the second one has the packages of the distribution
		if exec.CommandContext(t.Context(), name, "-c", "import "+needs).Run() == nil {
			interpreter = name
		}
	}
	if interpreter == "" {
		t.Skipf("no python3 has the module %s (Debian: python3-etcd, patroni)", needs)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, interpreter, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func port(t *testing.T, address string) string {
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	return u.Port()
}

func TestPythonEtcd(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t)})
	if out := python(t, "etcd", "testdata/python/client.py", port(t, address)); !strings.HasSuffix(out, "done\n") {
		t.Errorf("got %s", out)
	}
}

// Patroni's setting "etcd:" takes a leader lock, keeps it, and gives it up.
func TestPatroni(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t)})
	if out := python(t, "patroni.dcs.etcd", "testdata/python/patroni_dcs.py", port(t, address)); !strings.HasSuffix(out, "done\n") {
		t.Errorf("got %s", out)
	}
}
