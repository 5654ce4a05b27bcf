package apptest_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/kubetools"
	"quoin.dev/quoin/internal/launch"
)

// samples maps each sample client to the fault that finds its bug.
var samples = map[string]string{
	"cache": "compacted-watch", "config": "isolated-member", "counter.py": "lost-response",
	"journal": "nospace", "leader": "lost-lease", "poller": "silent-connection",
}

func TestSamples(t *testing.T) { withSeeds(t, testSamples) }

func TestSampleServices(t *testing.T) { withSeeds(t, testServices) }

func TestSampleAPIServer(t *testing.T) { withSeeds(t, testAPIServer) }

// withSeeds runs a test with as many seeds as QUOIN_LAB_SEEDS says, and with a tenth of them on etcd.
func withSeeds(t *testing.T, test func(t *testing.T, server string, seeds int)) {
	seeds, _ := strconv.Atoi(os.Getenv("QUOIN_LAB_SEEDS"))
	if seeds == 0 {
		t.Skip("set QUOIN_LAB_SEEDS to a number, such as 20")
	}
	t.Run("quoin", func(t *testing.T) { test(t, "quoin", seeds) })
	t.Run("etcd", func(t *testing.T) {
		test(t, must(build.Static(t.Context(), must(build.Pinned(build.EtcdServer)))), max(1, seeds/10))
	})
}

func testSamples(t *testing.T, server string, seeds int) {
	for seed := 1; seed <= seeds; seed++ {
		for name, fault := range samples {
			run := func(variant string, args []string, code int, text string) {
				t.Run(fmt.Sprintf("%s/%s/%d", variant, name, seed), func(t *testing.T) {
					t.Parallel()
					newLab(t, append([]string{"--server=" + server, fmt.Sprint("--seed=", seed)}, args...)...).expect(code, text)
				})
			}
			only := []string{"--timeout=60s", "--faults=" + fault}
			run("buggy", append(only, sample(name, 45)...), 1, "BUG: ")
			run("fixed", append(only, sample(name, 15, "--fixed")...), 0, "after "+fault)
			run("all-faults", sample(name, 90, "--fixed"), 0, "PASSED") // A round takes about 80 s.
		}
	}
}

// sample returns the command line of a sample.
func sample(name string, seconds int, flags ...string) []string {
	if filepath.Ext(name) == ".py" {
		return append([]string{"python3", must(filepath.Abs("../../samples/" + name)), fmt.Sprint("--seconds=", seconds)}, flags...)
	}
	return append(append([]string{"samples", fmt.Sprintf("--for=%ds", seconds)}, flags...), name)
}

// correctServices are scripts whose programs share a cluster, but no keys.
var correctServices = map[string]string{
	"session":  `"$SERVICES" session & samples -fixed -for=0 cache & samples -fixed -for=0 poller`,
	"election": `"$SERVICES" election & python3 "$COUNTER" --fixed --seconds=inf`,
	"naming":   `"$SERVICES" naming & samples -fixed -for=0 config & samples -fixed -for=0 journal`,
	"cache":    `"$SERVICES" cache & samples -fixed -for=0 leader`,
	"fenced":   `samples -fixed -for=0 scheduler`,
	"minutely": `"$SERVICES" minutely`,
	"startup":  `"$SERVICES" startup`,
}

// apiServer runs kube-apiserver with TLS. It also signs its tokens with the client's key.
const apiServer = `exec "$APISERVER" --etcd-servers="$ETCD_ENDPOINTS" --etcd-cafile="$ETCD_CACERT" --etcd-certfile="$ETCD_CERT" --etcd-keyfile="$ETCD_KEY" \
	--bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port="$PORT" --endpoint-reconciler-type=none --cert-dir="$FILES" \
	--service-account-issuer=https://localhost --service-account-key-file="$ETCD_CERT" --service-account-signing-key-file="$ETCD_KEY" >"$FILES/log" 2>&1`

func testAPIServer(t *testing.T, server string, seeds int) {
	binary := must(kubetools.APIServer(t.Context()))
	for seed := 1; seed <= max(1, seeds/10); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			_, port, _ := net.SplitHostPort(must(launch.Address(t.Context())))
			l := newLab(t, "--for=3m", "--timeout=10m", "--server="+server, fmt.Sprint("--seed=", seed), "--tls", "sh", "-c", apiServer)
			l.Env = append(l.Env, "APISERVER="+binary, "PORT="+port, "FILES="+t.TempDir())
			l.expect(0, `watches "/registry/`, "PASSED")
		})
	}
}

// testServices runs the correct services with each seed, and the buggy ones with half of them. Even seeds use authentication.
func testServices(t *testing.T, server string, seeds int) {
	env := []string{
		"SERVICES=" + must(build.Native(t.Context(), build.Spec{Package: "quoin.dev/quoin/robustness/samples/services"})),
		"GOKIT=" + must(build.Native(t.Context(), must(build.Pinned("quoin.dev/quoin/e2e/interop/services/gokit")))),
		"COUNTER=" + must(filepath.Abs("../../samples/counter.py")),
		"WATCHER=" + must(filepath.Abs("../../../e2e/interop/services/watcher.py")),
		"POLLER=" + must(filepath.Abs("../../../e2e/interop/services/poller.py")),
	}
	for seed := 1; seed <= seeds; seed++ {
		run := func(name, script string, code int, text string) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				t.Parallel()
				if strings.HasPrefix(name, "etcd3") && exec.Command("/usr/bin/python3", "-c", "import "+name).Run() != nil {
					t.Skip("python3-" + name + " is not installed")
				}
				times := []string{"--for=3m", "--timeout=10m"}
				switch name {
				case "minutely":
					times = []string{"--for=15m", "--learn=2m", "--recovery=3m", "--timeout=30m", "--jobs=4"}
				case "scheduler", "fenced":
					times = append(times, "--instances=2")
				}
				l := newLab(t, append(times, "--server="+server, fmt.Sprint("--seed=", seed), fmt.Sprint("--auth=", seed%2 == 0),
					"sh", "-c", `exec >>"$OUTPUT" 2>&1; `+script)...)
				output := filepath.Join(t.TempDir(), "output")
				l.Env = slices.Concat(l.Env, env, []string{"OUTPUT=" + output})
				l.expect(code, text)
				if text := string(must(os.ReadFile(output))); strings.Contains(text, "BUG: ") || strings.Contains(l.output.String(), "restarting it") {
					t.Errorf("a service has exited:\n%s", text)
				}
			})
		}
		for name, script := range correctServices {
			run(name, script, 0, "PASSED")
		}
		if seed <= max(2, seeds/2) {
			run("scheduler", `samples -for=0 scheduler`, 1, "(split-brain of instance 1, after ")
			run("register", `"$GOKIT" register`, 1, "(lost-registration, after ")
			run("follow", `"$GOKIT" follow`, 1, "(dead-watch, after ")
			run("etcd3gw", `/usr/bin/python3 "$WATCHER"`, 1, "(dead-watch, after ")
			if seed%2 == 0 {
				run("etcd3", `/usr/bin/python3 "$POLLER"`, 1, "invalid auth token")
			}
		}
	}
}
