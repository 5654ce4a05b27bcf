package console_test

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
	"quoin.dev/quoin/internal/chromium"
)

// patience is the timeout of requests and commands. It suits an overloaded machine.
const patience = 90 * time.Second

// A fixture is a cluster, a console for it, and a browser.
type fixture struct {
	*chromium.Browser
	cluster  *cluster.Cluster
	client   *client.Client
	quoinctl string
	origins  []string // of all consoles

	// The console that was started last.
	pid    int
	origin string
	stdin  io.Writer
	stdout *os.File
}

func must[V any](v V, err error) func(*testing.T) V {
	return func(t *testing.T) V {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func (f *fixture) check(err error) {
	f.T.Helper()
	must(0, err)(f.T)
}

// newFixture starts the browser and the members.
func newFixture(t *testing.T, members int, flags ...string) *fixture {
	f := &fixture{Browser: chromium.Start(t, 15*time.Minute)}
	f.Screen(1200, 800, false, "light")
	f.quoinctl = must(cluster.Build("quoin.dev/ctl/cmd/quoinctl"))(t)
	f.cluster = must(cluster.New(cluster.Options{Members: members, Flags: append(flags, "--unsafe-no-fsync", "--bcrypt-cost=4")}))(t)
	t.Cleanup(f.cluster.Close)
	if etcd := os.Getenv("QUOIN_E2E_ETCD"); etcd != "" {
		for _, m := range f.cluster.Members {
			m.Wrapper = []string{"sh", "-c", `shift; exec "$0" "$@"`, etcd}
		}
	}
	f.check(f.cluster.Start())
	f.client = must(f.cluster.Client())(t)
	t.Cleanup(func() { f.client.Close() })
	return f
}

// openConsole starts a console for all members, and follows its link.
func (f *fixture) openConsole(flags ...string) { f.openConsoleAt(f.cluster.Endpoints(), flags...) }

func (f *fixture) openConsoleAt(endpoints []string, flags ...string) {
	cmd := exec.CommandContext(f.T.Context(), f.quoinctl, "console", "--open=false", "--endpoints="+strings.Join(endpoints, ","))
	if !*update { // the screenshot of a preview would show these flags
		cmd.Args = append(cmd.Args, "--dial-timeout="+patience.String(), "--command-timeout="+patience.String())
	}
	cmd.Args, cmd.Stderr = append(cmd.Args, flags...), os.Stderr
	f.stdin, f.stdout = must(cmd.StdinPipe())(f.T), must(cmd.StdoutPipe())(f.T).(*os.File)
	f.check(cmd.Start())
	f.T.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	origin, code := f.readLink()
	f.pid, f.origin, f.origins = cmd.Process.Pid, origin, append(f.origins, origin)
	f.Open(origin + "/#code=" + code)
	f.see("h1", "Overview")
}

var printedLink = regexp.MustCompile(`(http://127\.0\.0\.1:\d+)/#code=(\w+)`)

func (f *fixture) readLink() (origin, code string) {
	f.check(f.stdout.SetReadDeadline(time.Now().Add(patience)))
	for lines := bufio.NewReader(f.stdout); ; {
		if m := printedLink.FindStringSubmatch(must(lines.ReadString('\n'))(f.T)); m != nil {
			return m[1], m[2]
		}
	}
}

// run runs a subtest. It fails if the browser logs anything, such as a violation of the content security policy, or asks another origin.
func (f *fixture) run(name string, test func(*testing.T)) {
	parent := f.T
	defer func() { f.T = parent }()
	parent.Run(name, func(t *testing.T) {
		f.T = t
		f.Reset()
		test(t)
		f.checkQuiet()
	})
}

func (f *fixture) checkQuiet() {
	for _, message := range f.TakeMessages() {
		f.T.Errorf("the browser logs %.500s", message)
	}
	for _, url := range f.Requests() {
		if !slices.ContainsFunc(f.origins, func(origin string) bool { return strings.HasPrefix(url, origin+"/") }) {
			f.T.Errorf("the page requests %.200s", url)
		}
	}
}

// within logs how long action takes, and enforces the limit on request.
func (f *fixture) within(limit time.Duration, what string, action func()) {
	f.T.Helper()
	start := time.Now()
	action()
	took := time.Since(start).Round(time.Millisecond)
	f.T.Logf("%s: %v", what, took)
	if took > limit && os.Getenv("QUOIN_E2E_TIMING") != "" {
		f.T.Errorf("%s takes more than %v", what, limit)
	}
}

func (f *fixture) put(key, value string, opts ...client.OpOption) {
	f.T.Helper()
	must(f.client.Put(f.ctx(), key, value, opts...))(f.T)
}

func (f *fixture) deletePrefix(prefix string) {
	must(f.client.Delete(f.ctx(), prefix, client.WithPrefix()))(f.T)
}

func (f *fixture) grant() client.LeaseID { return must(f.client.Grant(f.ctx(), 3600))(f.T).ID }

// contents returns all keys and values.
func (f *fixture) contents() map[string]string {
	all := map[string]string{}
	for _, kv := range must(f.client.Get(f.ctx(), "", client.WithPrefix()))(f.T).Kvs {
		all[string(kv.Key)] = string(kv.Value)
	}
	return all
}

const password = "never-in-the-browser"

// addUser adds a user, with a role of the same name that may read and write a prefix.
func (f *fixture) addUser(name, prefix string) {
	t, ctx := f.T, f.ctx()
	must(f.client.UserAdd(ctx, name, password))(t)
	must(f.client.RoleAdd(ctx, name))(t)
	must(f.client.RoleGrantPermission(ctx, name, prefix, client.GetPrefixRangeEnd(prefix), client.PermReadWrite))(t)
	must(f.client.UserGrantRole(ctx, name, name))(t)
}

// ctx returns the context for one call.
func (f *fixture) ctx() context.Context {
	ctx, cancel := context.WithTimeout(f.T.Context(), patience)
	f.T.Cleanup(cancel)
	return ctx
}
